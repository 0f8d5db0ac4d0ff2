package loader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// A RENAME in dynaring copies the key. If the disks have no room for that, a large collection is built in place, under
// its own name (invariant: no dead end). It still expires unless it is completed, but clients can see it grow.
//
// Such a key cannot start over under a new name. Yet a request of a broken connection may arrive late, and would then push
// a piece twice, or make the finished key expire. So each write is a transaction that watches the key: any later write fences it off.

const (
	// minInPlaceBytes is the size below which a copy fits into the space that a node keeps free.
	minInPlaceBytes = 4 << 20
	// A RENAME takes space for the key, and twice each for its commit record and its copy, beside spareDiskBytes that a node keeps free.
	renameCopies, spareDiskBytes = 5, 128 << 20
)

var (
	errChangedInPlace = refusal{errors.New("another client has changed it while it was loaded, so it is incomplete: " +
		"stop that client, and try again with --replace")}
	// A piece that was sent outside a transaction may still arrive, so it cannot be sent again.
	errInterruptedInPlace = refusal{errors.New("it was interrupted: try again when the cluster is healthy")}
)

// inPlace is the state of a builder that has the key's own name.
type inPlace struct {
	replace    bool     // the key may be overwritten: the user has said so, or the builder has created it
	unanswered [][]byte // the payloads with which a RESTORE may have created it
	unfenced   bool     // a write outside a transaction is in doubt
}

// lacksRoomToRename reports whether some member is known to have too little free space to rename a collection.
func (wr *writer) lacksRoomToRename(ctx context.Context, s *spool) (bool, error) {
	size := s.bytes + bytesPerElement*int64(s.elements)
	if !wr.servers.dynaring || size < minInPlaceBytes {
		return false, nil
	}
	reply, err := wr.link.conn.Do(ctx, "DCLUSTER", "STATUS").Result()
	if IsTransient(err) {
		return false, err
	}
	status, _ := report.Parse(reply) // the user may lack the permission
	return slices.ContainsFunc(status.Members, func(m report.Member) bool {
		return m.DiskFree > 0 && m.DiskFree < renameCopies*size+spareDiskBytes
	}), nil
}

// hasBegunInPlace reports whether the target's key may be a part of the write.
func (w *write) hasBegunInPlace() bool { return w.builder != nil && w.builder.inPlace != nil }

// storeInPlace is storeLarge for a builder that has the key's own name.
func (wr *writer) storeInPlace(ctx context.Context, w *write) error {
	b := w.builder
	resumed, err := b.resume(ctx)
	switch {
	case resumed || err != nil:
	case !b.exists:
		err = w.countRestart()
	case b.inPlace.unfenced:
		err = errInterruptedInPlace
	default:
		err = errTemporaryChanged
	}
	if err == nil {
		err = b.build(ctx)
	}
	if err == nil || err == errTemporaryChanged { // what another client has written must stay
		if failed := b.link.conn.Do(ctx, b.expiryCommand(&w.Key)...).Err(); failed != nil || err == nil {
			return failed
		}
		return errChangedInPlace
	}
	if b.exists && (ctx.Err() != nil || !IsTransient(err)) {
		wr.removeTemporary(ctx, w.DB, b.name)
	}
	return err
}

// createInPlace tells a key that an unanswered RESTORE has created from that of another client by its contents.
func (b *builder) createInPlace(ctx context.Context, payload []byte) error {
	p, command := b.inPlace, []any{"restore", b.name, temporaryTTL.Milliseconds(), payload}
	if p.replace {
		command = append(command, "replace")
	}
	err := b.sendWatched(ctx, func(pipe redis.Pipeliner) error { return pipe.Do(ctx, command...).Err() })
	switch {
	case err == nil:
		p.replace = true
	case IsTransient(err) && !slices.ContainsFunc(p.unanswered, func(sent []byte) bool { return bytes.Equal(sent, payload) }):
		p.unanswered = append(p.unanswered, payload)
	case redis.HasErrorPrefix(err, "BUSYKEY") && !p.replace:
		found, err := b.link.conn.Dump(ctx, b.name).Bytes()
		if p.replace = slices.ContainsFunc(p.unanswered, func(sent []byte) bool { return equalPayloads(sent, found, 0) }); !p.replace {
			return cmp.Or[error](err, refusal{ErrExists})
		}
		return b.createInPlace(ctx, payload)
	}
	return err
}

// sendWatched sends writes in a transaction that watches the key. It sends them without one if the user
// may not watch, or if the server lacks the additional memory or disk space that a transaction takes.
func (b *builder) sendWatched(ctx context.Context, queue func(redis.Pipeliner) error) error {
	err := b.link.conn.Do(ctx, "watch", b.name).Err()
	denied := redis.HasErrorPrefix(err, "NOPERM")
	if err == nil {
		err = b.link.transact(ctx, queue)
	}
	if denied || lacksMemory(err) || err != nil && isReplyOf(err, []string{diskFullReply}) {
		err = firstError(b.link.conn.Pipelined(ctx, queue))
		b.inPlace.unfenced = b.inPlace.unfenced || IsTransient(err)
	}
	return err
}

// fence reports whether no earlier write can take effect any more. It brings that about by renewing the key's expiry.
func (b *builder) fence(ctx context.Context) (bool, error) {
	if b.inPlace == nil || b.inPlace.unfenced {
		return false, nil
	}
	err := b.send(ctx, func(redis.Pipeliner) {})
	if errors.Is(err, redis.TxFailedErr) { // another write has done the same
		return true, nil
	}
	return err == nil, err
}
