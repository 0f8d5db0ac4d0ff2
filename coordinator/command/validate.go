package command

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file has the commands by which a slot's leader serves a [replica.Workspace]. [Fetch] returns a small cell.
// [Validate] checks one key, and prepares the workspace's write to it:
//
//	dynaring.validate key state [delta [events]]
//	state   [replica.StateAt] 8, and before a delta the minter
//	minter  actor 8, incarnation uvarint, floor uvarint

// errStale answers Validate if the leader's replica is not as the workspace has assumed.
const errStale = Fault("ERR the key has changed since the transaction has read it")

var validateName = []byte(Validate)

// ValidateRequest returns the request that validates a key, and prepares a delta and its events. Both may be nil.
func ValidateRequest(k *replica.WorkKey, delta *version.Cell, events []wire.Event) Request {
	state := binary.LittleEndian.AppendUint64(make([]byte, 0, 32), k.State)
	if delta == nil {
		return Request{k.Key.DB, [][]byte{validateName, k.Key.Key, state}}
	}
	args := [][]byte{validateName, k.Key.Key, AppendMinter(state, k.Minter), delta.Bytes()}
	if len(events) > 0 {
		args = append(args, wire.AppendReport(nil, &wire.ChangeBatch{Events: events}))
	}
	return Request{k.Key.DB, args}
}

// AppendMinter appends the encoding of a Minter to dst.
func AppendMinter(dst []byte, m replica.Minter) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(binary.LittleEndian.AppendUint64(dst, m.Actor.ID), uint64(m.Actor.Inc)), m.Floor)
}

// ReadMinter reads what AppendMinter has appended.
func ReadMinter(r *codec.Reader) replica.Minter {
	return replica.Minter{Actor: vclock.Actor{ID: r.Uint64(), Inc: uint32(r.Uint())}, Floor: r.Uint()}
}

// maxFetchedBytes is the size of the largest cell that is worth its way to a workspace.
const maxFetchedBytes = 16 << 10

// fetch answers the key's cell, which is empty if there is none, or null if it is too large.
func fetch(tx *Tx, _ *Call) Reply {
	whole, ok := tx.cell.AsMergeable()
	return BulkOrNull(whole.Bytes(), ok && len(whole.Bytes()) <= maxFetchedBytes)
}

// FetchedCell decodes the reply to [Fetch] or [Cell]. ok is false if it has none.
func FetchedCell(encoded []byte) (cell *version.Cell, ok bool) {
	reply := Encoded(encoded)
	reply, err := reply.Decoded()
	if err != nil || reply.kind != bulk || len(reply.Bytes()) == 0 {
		return nil, err == nil && reply.kind == bulk
	}
	cell, err = version.DecodeCell(reply.Bytes())
	return cell, err == nil
}

func validate(tx *Tx, c *Call) Reply {
	state := codec.Read(c.Args[2])
	if state.Uint64() != replica.StateAt(tx.cell, tx.Now) {
		return tx.Fail(errStale)
	}
	if len(c.Args) == 3 {
		return OK()
	}
	minter := ReadMinter(&state)
	cell, err := version.DecodeCell(bytes.Clone(c.Args[3]))
	delta, isMergeable := cell.AsMergeable()
	var changes wire.ChangeBatch
	if err == nil && len(c.Args) > 4 {
		changes, err = wire.DecodeReport(c.Args[4])
	}
	sink, ok := tx.access.(eventSink)
	if err != nil || !ok || !state.Done() || cell == nil || !isMergeable {
		return tx.Fail(ErrSyntax)
	}
	if tx.Apply(replica.Change{Kind: replica.Install, Cell: delta, Minter: &minter}); tx.err == replica.ErrChanged {
		tx.err = errStale
	}
	for _, e := range changes.Events {
		sink.Emit(e)
	}
	return OK()
}
