package command

import (
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// The limits by which Redis chooses the encoding of a string.
const (
	embedded    = 44    // the longest "embstr", in bytes
	sharedBelow = 10000 // integers from 0 up to this are shared objects
	sharedCount = 1<<31 - 1

	errNoFreq = Fault("ERR access frequency is not tracked, whatever the maxmemory-policy: this server evicts no keys")
)

// EncodingOf returns the encoding that Redis would use for a string.
func EncodingOf(value []byte) string {
	_, number := version.ParseInteger(value)
	switch {
	case number:
		return "int"
	case len(value) <= embedded:
		return "embstr"
	}
	return "raw"
}

// ifExists wraps a handler so that it answers null for a missing key.
func ifExists(run func(*Tx, *Call) Reply) func(*Tx, *Call) Reply {
	return func(tx *Tx, c *Call) Reply {
		if !tx.Exists() {
			return Reply{}
		}
		return run(tx, c)
	}
}

// parseEncoding limits the load to as many elements as can affect the encoding.
func parseEncoding(c *Call) error {
	c.Window = EncodingWindow
	return nil
}

func objectEncoding(tx *Tx, _ *Call) Reply {
	if k, _ := tx.Kind(); k != version.String {
		return Bulk([]byte(Encoding(tx.View())))
	}
	if v, _ := tx.Excerpt(); v.IsShort() {
		return Bulk([]byte(EncodingOf(v.Bytes)))
	}
	return Bulk([]byte("raw"))
}

func objectRefCount(tx *Tx, _ *Call) Reply {
	if k, _ := tx.Kind(); k != version.String {
		return Int(1)
	}
	v, _ := tx.Excerpt()
	if n, number := version.ParseInteger(v.Bytes); number && n >= 0 && n < sharedBelow {
		return Int(sharedCount)
	}
	return Int(1)
}

// objectIdleTime answers 0: access times are not recorded, and the key has just been read.
func objectIdleTime(*Tx, *Call) Reply { return Int(0) }

func objectFreq(tx *Tx, _ *Call) Reply { return tx.Fail(errNoFreq) }

// parseMemoryUsage validates the option SAMPLES, which has no effect here.
func parseMemoryUsage(c *Call) error {
	for i := 3; i < len(c.Args); i += 2 {
		if !Is(c.Args[i], "SAMPLES") || i+1 == len(c.Args) {
			return ErrSyntax
		}
		n, err := ParseInt(c.Args[i+1])
		switch {
		case err != nil:
			return err
		case n < 0:
			return ErrSyntax
		}
	}
	return nil
}

// memoryUsage answers the size of what an owner stores of a key.
func memoryUsage(tx *Tx, c *Call) Reply {
	row := storage.AppendRow(nil, c.Key.Slot, c.Key.DB, c.Key.Key)
	return Int(int64(len(row) + tx.Cell().Size()))
}
