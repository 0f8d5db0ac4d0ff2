package keycmd

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/commands/collectioncmd"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

var objectCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "object|encoding", Group: "generic", Since: "2.2.3", Arity: 3, Flags: "readonly",
			Tips:    "nondeterministic_output",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(2, "RO")},
			Summary: "Name the encoding that Redis would use", Cost: spec.Constant,
			Differs: "names the encoding that Redis 7.0 would choose for a new key with this value",
		},
		NeedsBytes: command.NoBytes, Parse: parseEncoding, Handler: ifExists(objectEncoding),
		Touch: command.TouchNever,
	},
	{
		Spec: spec.Spec{
			Name: "object|freq", Group: "generic", Since: "4.0.0", Arity: 3, Flags: "readonly",
			Tips:    "nondeterministic_output",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(2, "RO")},
			Summary: "Ask how often a key is used", Cost: spec.Constant,
			Differs: "without max-data: 0 unless the key is hot; not in transactions",
		},
		NeedsBytes: command.NoBytes, Handler: ifExists(objectFreq),
		Touch: command.TouchNever,
	},
	{
		Spec: spec.Spec{
			Name: "object|idletime", Group: "generic", Since: "2.2.3", Arity: 3, Flags: "readonly",
			Tips:    "nondeterministic_output",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(2, "RO")},
			Summary: "Ask how long a key has been unused", Cost: spec.Constant,
			Differs: "always 0 without max-data",
		},
		NeedsBytes: command.NoBytes, Handler: ifExists(objectIdleTime),
		Touch: command.TouchNever,
	},
	{
		Spec: spec.Spec{
			Name: "object|refcount", Group: "generic", Since: "2.2.3", Arity: 3, Flags: "readonly",
			Tips:    "nondeterministic_output",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(2, "RO")},
			Summary: "Report the references that Redis would count", Cost: spec.Constant,
		},
		NeedsBytes: command.NoBytes, Handler: ifExists(objectRefCount),
		Touch: command.TouchNever,
	},
	{
		Spec: spec.Spec{
			Name: "memory|usage", Group: "server", Since: "4.0.0", Arity: -3, Flags: "readonly",
			Syntax:  "key [SAMPLES count:int]",
			Keys:    spec.Keys{spec.Key(2, "RO")},
			Summary: "Bytes that a key takes on one replica", Cost: spec.Constant,
			Differs: "counts the key, its siblings and their clocks; SAMPLES has no effect",
		},
		NeedsBytes: command.NoBytes, Parse: parseMemoryUsage, Handler: ifExists(memoryUsage),
		Touch: command.TouchNever,
	},
}

// The limits by which Redis chooses the encoding of a string.
const (
	embedded    = 44    // the longest "embstr", in bytes
	sharedBelow = 10000 // integers from 0 up to this are shared objects
	sharedCount = 1<<31 - 1
)

// Redis's answers to OBJECT IDLETIME and FREQ under a policy that keeps the other of the two.
const (
	policySwitch = " Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."

	errLFU   = command.Fault("ERR An LFU maxmemory policy is selected, idle time not tracked." + policySwitch)
	errNoLFU = command.Fault("ERR An LFU maxmemory policy is not selected, access frequency not tracked." + policySwitch)
)

// ErrNoFreq answers OBJECT FREQ without max-data, when keys have no counters. Under an LFU policy the
// server then answers it from the hot keys, but not in transactions.
const ErrNoFreq = command.Fault("ERR access frequency is not tracked: use DCLUSTER HOTKEYS, or CONFIG SET maxmemory-policy " +
	"allkeys-lfu and ask outside of transactions and scripts")

// EncodingOf returns the encoding that Redis would use for a string.
func EncodingOf(value []byte) string {
	_, number := codec.ParseInteger(value)
	switch {
	case number:
		return "int"
	case len(value) <= embedded:
		return "embstr"
	}
	return "raw"
}

// ifExists wraps a handler so that it answers null for a missing key.
func ifExists(run func(*command.Tx, *command.Call) command.Reply) func(*command.Tx, *command.Call) command.Reply {
	return func(tx *command.Tx, c *command.Call) command.Reply {
		if !tx.Exists() {
			return command.Reply{}
		}
		return run(tx, c)
	}
}

// parseEncoding limits the load to as many elements as can affect the encoding.
func parseEncoding(c *command.Call) error {
	c.Window = collectioncmd.EncodingWindow(c.Env.EncodingLimits())
	return nil
}

func objectEncoding(tx *command.Tx, c *command.Call) command.Reply {
	if k, _ := tx.Kind(); k != version.String {
		return command.Bulk([]byte(datatype.Of(k).Encoding(tx.View(), c.Env.EncodingLimits())))
	}
	if v, _ := tx.Excerpt(c); v.IsShort() {
		return command.Bulk([]byte(EncodingOf(v.Bytes)))
	}
	return command.Bulk([]byte("raw"))
}

func objectRefCount(tx *command.Tx, c *command.Call) command.Reply {
	if k, _ := tx.Kind(); k != version.String {
		return command.Int(1)
	}
	v, _ := tx.Excerpt(c)
	if n, number := codec.ParseInteger(v.Bytes); number && n >= 0 && n < sharedBelow {
		return command.Int(sharedCount)
	}
	return command.Int(1)
}

// objectIdleTime answers 0 while uses are not tracked: the key may have just been read.
func objectIdleTime(tx *command.Tx, c *command.Call) command.Reply {
	switch uses := c.Env.Access; {
	case !uses.Enabled():
		return command.Int(0)
	case uses.Policy().IsLFU():
		return tx.Fail(errLFU)
	default:
		return command.Int(max(tx.Now-uses.Usage(c.Key, tx.Cell(), tx.Now).Last, 0) / 1000)
	}
}

func objectFreq(tx *command.Tx, c *command.Call) command.Reply {
	switch uses := c.Env.Access; {
	case !uses.Enabled():
		return tx.Fail(ErrNoFreq)
	case !uses.Policy().IsLFU():
		return tx.Fail(errNoLFU)
	default:
		return command.Int(int64(uses.Usage(c.Key, tx.Cell(), tx.Now).Frequency))
	}
}

// parseMemoryUsage validates the option SAMPLES, which has no effect here.
func parseMemoryUsage(c *command.Call) error {
	for i := 3; i < len(c.Args); i += 2 {
		if !command.Is(c.Args[i], "SAMPLES") || i+1 == len(c.Args) {
			return command.ErrSyntax
		}
		n, err := command.ParseInt(c.Args[i+1])
		switch {
		case err != nil:
			return err
		case n < 0:
			return command.ErrSyntax
		}
	}
	return nil
}

// memoryUsage answers the size of what an owner stores of a key.
func memoryUsage(tx *command.Tx, c *command.Call) command.Reply {
	row := rowkey.AppendCell(nil, c.Key.Slot, c.Key.DB, c.Key.Key)
	return command.Int(int64(len(row) + tx.Cell().Size()))
}
