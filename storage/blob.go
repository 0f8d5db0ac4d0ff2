package storage

import (
	"context"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file is value separation (WiscKey, FAST 2016). A flush writes large values to blob files,
// and the tables only refer to them, so most compactions do not copy them.
//
// A compaction that drops a replaced row therefore frees little: the value stays in its blob
// file as garbage. Pebble frees it by a blob rewrite, which copies the live values of one file.
// Wherever the store accounts for the space of its tables, their blob files are included.

// DefaultBlobBytes is the default of Options.BlobBytes. For smaller values, reading a second block costs
// more than their compactions save.
const DefaultBlobBytes = 4 << 10

const (
	// maxBlobDepth bounds the blob files whose values interleave in one table: beyond it a
	// compaction copies the values. That keeps the files few, and scans sequential.
	maxBlobDepth = 40
	// blobGarbage is the share of garbage in all blob files above which they are rewritten.
	// scarceBlobGarbage takes its place on a disk that is nearly full.
	blobGarbage, scarceBlobGarbage = 0.1, 0.02
	// rewritePoll is how often a manual compaction looks whether the blob rewrites have ended.
	// It gives up after maxIdlePolls without any compaction.
	rewritePoll, maxIdlePolls = 10 * time.Millisecond, 100

	blobSuffix = ".blob"
)

// separationPolicy returns the policy for Pebble's next flush or compaction. Pebble calls it
// with its lock held.
func (s *Store) separationPolicy() pebble.ValueSeparationPolicy {
	p := pebble.ValueSeparationPolicy{
		Enabled:               s.Format() >= formatBlobs, // Open flushes before the format is raised
		MinimumSize:           s.blobBytes,
		MaxBlobReferenceDepth: maxBlobDepth,
		TargetGarbageRatio:    blobGarbage,
	}
	if !s.space.hasPlenty() {
		// A compaction that copies values does not return the space that it takes, because
		// other tables still refer to the old blob files.
		p.MaxBlobReferenceDepth, p.TargetGarbageRatio = math.MaxInt32, scarceBlobGarbage
	}
	if s.space.full.Load() != nil {
		p.TargetGarbageRatio = 0
	}
	if s.fault.err() != nil { // Pebble would retry a failed rewrite for ever
		p.TargetGarbageRatio = 1
	}
	return p
}

// tableBytes returns the size of the tables and their blob files.
func tableBytes(m *pebble.Metrics) int64 { return m.Total().TablesSize + int64(m.BlobFiles.LiveSize) }

// diskBytes returns the size of all of Pebble's files. Pebble 2.1 starts its count of local blob
// files at 0 when it opens a directory, so the count of all blob files takes its place. The
// subtraction is right even after the local count has wrapped around.
func diskBytes(m *pebble.Metrics) uint64 {
	return m.DiskSpaceUsage() - m.BlobFiles.Local.LiveSize + m.BlobFiles.LiveSize
}

// awaitBlobRewrites returns when Pebble has freed the garbage that a manual compaction has left
// in blob files, or cannot for lack of space. Pebble gives these rewrites the lowest priority, so
// a vacuum that went on at once would starve them.
func (s *Store) awaitBlobRewrites(ctx context.Context) error {
	failed := s.guard.compactionFailed.Load()
	for idle := 0; idle < maxIdlePolls && failed == s.guard.compactionFailed.Load() && !s.refs.isClosed(); idle++ {
		m := engineOf(s).db.Metrics()
		garbage := float64(m.BlobFiles.ValueSize - m.BlobFiles.ReferencedValueSize)
		if garbage <= s.separationPolicy().TargetGarbageRatio*float64(m.BlobFiles.ValueSize) {
			break
		}
		if m.Compact.NumInProgress > 0 {
			idle = 0
		}
		if wakeup.Sleep(ctx, rewritePoll) != nil {
			return ctx.Err()
		}
	}
	return nil
}
