package knobs

// Knobs are thresholds. All nodes of a cluster must have the same PagedBytes.
type Knobs struct {
	// SplitBytes is the size from which any collection of two fields is split into rows. Most are
	// split earlier: see package collection.
	SplitBytes int
	// PagedBytes is the size from which a collection is transferred page by page, and no cell is sent
	// for a single command.
	PagedBytes int
	// FieldsPageBytes bounds such a page.
	FieldsPageBytes int
	// PullFields is how many fields of a page a lane merges at a time, at least.
	PullFields int
	// ScanPageBytes bounds a page of cells. The cell that crosses the bound is its last.
	ScanPageBytes int
	// HintBytes bounds the hint of a collection, which is never split. Further writes are merged into
	// the fallback's own cell, which can be split, and which reaches the owners too.
	HintBytes int
	// RecentBytes is the size up to which the log of recent writes always returns a delta.
	RecentBytes int
}

// Default returns the knobs of a real node.
func Default() Knobs {
	return Knobs{
		SplitBytes: 64 << 10, PagedBytes: 1 << 20, FieldsPageBytes: 1 << 20, PullFields: 256,
		ScanPageBytes: 4 << 20, HintBytes: 32 << 10, RecentBytes: 64 << 10,
	}
}
