package loader

import (
	"context"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// A RENAME in dynaring copies the key. If the disks have no room for that, a large collection is built in place, under
// its own name (invariant: no dead end). It still expires unless it is completed, but clients can see it grow.

const (
	// minInPlaceBytes is the size below which a copy fits into the space that a node keeps free.
	minInPlaceBytes = 4 << 20
	// A RENAME takes space for the key, and twice each for its commit record and its copy, beside spareDiskBytes that a node keeps free.
	renameCopies, spareDiskBytes = 5, 128 << 20
)

var (
	errChangedInPlace = refusal{errors.New("another client has changed it while it was loaded, so it is incomplete: " +
		"stop that client, and try again with --replace")}
	// A piece in doubt may still arrive, so the key cannot start over under the same name.
	errInterruptedInPlace = refusal{errors.New("it was interrupted: try again when the cluster is healthy")}
)

// lacksRoomToRename reports whether some member is known to have too little free space to rename a collection.
func (wr *writer) lacksRoomToRename(ctx context.Context, s *spool) bool {
	size := s.bytes + bytesPerElement*int64(s.elements)
	if !wr.servers.dynaring || size < minInPlaceBytes {
		return false
	}
	status, _ := report.Parse(wr.link.conn.Do(ctx, "DCLUSTER", "STATUS").Val()) // the user may lack the permission
	return slices.ContainsFunc(status.Members, func(m report.Member) bool {
		return m.DiskFree > 0 && m.DiskFree < renameCopies*size+spareDiskBytes
	})
}

// hasBegunInPlace reports whether the target's key may be a part of the write.
func (w *write) hasBegunInPlace() bool { return w.builder != nil && w.builder.inPlace }

// storeInPlace is storeLarge for a builder that has the key's own name.
func (wr *writer) storeInPlace(ctx context.Context, w *write) error {
	b := w.builder
	err := b.build(ctx)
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
