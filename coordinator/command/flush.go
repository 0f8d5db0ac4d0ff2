package command

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Internal steps of FLUSHDB and FLUSHALL (docs/design/flush.md).
const (
	// Wipe deletes the versions of a key that a sweep has found.
	Wipe = "dynaring.wipe"
	// FlushRecord stores the redo record of a flush or, without a value, reads it as an update would.
	FlushRecord = "dynaring.flushrecord"
)

// The key of a redo record is flushRecordPrefix, a time of 16 hexadecimal digits, ":" and a node.
const flushRecordPrefix = "dynaring:flush:"

var flushRecordPattern = regexp.MustCompile("^" + flushRecordPrefix + "[0-9a-f]{16}:(.{0,255})$")

var flushCommands = []Command{
	{
		Spec: spec.Spec{Name: Wipe, Arity: -3}, Internal: true,
		Class: Blind, Leaderless: true, Parse: parseWipe, Handler: wipe, publishesNothing: true, takesAnyKey: true, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: FlushRecord, Arity: -2}, Internal: true,
		Class: RMW, Handler: flushRecord, publishesNothing: true,
	},
}

// WipeRequest returns the request that deletes the versions of a key that were seen by a time, in Unix ms. However late
// it runs, it leaves later writes alone. With the time 0 it also deletes whatever else its owner holds.
func WipeRequest(k wire.Key, seen *version.Context, at int64) Request {
	args := [][]byte{[]byte(Wipe), k.Key, []byte(Token(seen, k))}
	if at != 0 {
		args = append(args, strconv.AppendInt(nil, at, 10))
	}
	return Request{k.DB, args}
}

func parseWipe(c *Call) (err error) {
	if len(c.Args) > 3 {
		if c.Amount, err = ParseInt(c.Args[3]); err != nil {
			return err
		}
	}
	return parseContextArg(c)
}

// wipe writes a tombstone even if nothing is live here, because other replicas may hold a live version.
func wipe(tx *Tx, c *Call) Reply {
	deletion := replica.Change{Kind: replica.Delete, Context: c.Context}
	if c.Amount == 0 {
		deletion.Context = new(c.Context.Union(tx.cell.Context()))
	} else {
		deletion.Time = max(hlc.TimestampAt(c.Amount), c.Context.Past.Latest()+1)
	}
	tx.Apply(deletion)
	return OK()
}

func flushRecord(tx *Tx, c *Call) Reply {
	if len(c.Args) == 2 {
		return BulkOrNull(tx.Get())
	}
	tx.Put(c.Args[2], 0)
	return OK()
}

// FlushRecordKey returns the key of the redo record of a flush that a node has begun at a time, in Unix ns.
func FlushRecordKey(at int64, node string) []byte {
	return fmt.Appendf(nil, "%s%016x:%s", flushRecordPrefix, at, node)
}

// FlushingNode returns the node that has written a redo record; ok is false for any other key.
func FlushingNode(key []byte) (node string, ok bool) {
	if !bytes.HasPrefix(key, []byte(flushRecordPrefix)) { // spares nearly all keys the pattern
		return "", false
	}
	match := flushRecordPattern.FindSubmatch(key)
	if match == nil {
		return "", false
	}
	return string(match[1]), true
}

// IsFlushRecord reports whether a key is that of a redo record.
func IsFlushRecord(key []byte) bool {
	_, ok := FlushingNode(key)
	return ok
}
