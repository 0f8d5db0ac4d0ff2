package storage

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Durability says whose disk has to hold a write before it is acknowledged. The store itself
// only ever does what each [Store.Apply] asks, and [Store.Flush] is cheap in all modes but Always.
type Durability int

const (
	// Always: every replica syncs before it acknowledges.
	Always Durability = iota
	// One: the coordinator's replica syncs, the others only flush the log to the kernel.
	One
	// Interval: all flush the log to the kernel, and sync it every second.
	Interval
)

var durabilities = [...]string{Always: "always", One: "one", Interval: "interval"}

// ParseDurability parses "always", "one" or "interval".
func ParseDurability(s string) (Durability, error) {
	d := slices.Index(durabilities[:], s)
	if d < 0 {
		return 0, fmt.Errorf("durability %q: it is always, one or interval", s)
	}
	return Durability(d), nil
}

// String returns the mode as ParseDurability takes it.
func (d Durability) String() string { return durabilities[d] }

// Options of a store. Dir is required, all else has a default.
type Options struct {
	Dir string // the data directory, made if absent
	FS  vfs.FS // nil: the operating system's

	CacheBytes    int64 // blocks read from tables; 0: 64 MiB
	Tables        int   // sstables and blob files that may be open at a time; 0: 1000
	MemTableBytes int64 // the size of each of up to memTables memtables; 0: 16 MiB
	BlobBytes     int   // the size from which a value goes to a blob file; 0: DefaultBlobBytes
	NoWriteBack   bool  // every batch bypasses the write-back buffer

	// Reclaim is about how long after a mass deletion the store begins to free its space
	// (vacuum.go); 0: only when enough else is written, or the disk is full.
	Reclaim time.Duration

	// MaxFormat is the format of a new directory, and the newest that Open accepts; 0: Format.
	MaxFormat int

	// NewActor gives the directory a new actor, which an old copy needs: see Store.Copied.
	NewActor bool

	Durability   Durability
	MinFreeBytes uint64 // below it batches are refused; 0: only when a write fails

	Logger  *slog.Logger // nil: discard
	OnFatal func(error)  // called once, on a goroutine of its own, when the store has failed
}

const (
	defaultCacheBytes    = 64 << 20
	defaultMemTableBytes = 16 << 20
	minMemTableBytes     = 256 << 10

	memTables     = 4  // the mutable one included; beyond that, writes stall
	bloomBits     = 10 // for each key of a table: 1% of absent rows still cost a read
	defaultTables = 1000
	blockBytes    = 16 << 10
	indexBytes    = 256 << 10 // one level of index for all but the largest tables
	l0Compact     = 12        // L0 sublevels before a compaction; fewer mean more write amplification
	l0Stop        = 64        // L0 sublevels at which writes stall

	// drainsPerMemTable sizes the write-back buffer: 1 MiB for the default memtable.
	drainsPerMemTable = 16

	// formatMajor is Pebble's own format; raising it makes the directory
	// unreadable to older programs, so Format has to be raised too.
	formatMajor = pebble.FormatValueSeparation
)

// withDefaults fills in and checks o.
func (o Options) withDefaults() (Options, error) {
	if o.Dir == "" {
		return o, fmt.Errorf("no data directory given")
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if vfs.Root(o.FS) == vfs.Default {
		dir, err := filepath.Abs(o.Dir)
		if err != nil {
			return o, fmt.Errorf("data directory %s: %w", o.Dir, err)
		}
		o.Dir = dir
	}
	o.Dir = o.FS.PathJoin(o.Dir) // cleaned, as Pebble will spell it
	if o.CacheBytes <= 0 {
		o.CacheBytes = defaultCacheBytes
	}
	if o.BlobBytes <= 0 {
		o.BlobBytes = DefaultBlobBytes
	}
	if o.MaxFormat <= 0 {
		o.MaxFormat = Format
	}
	if o.Tables <= 0 {
		o.Tables = defaultTables
	}
	if o.MemTableBytes <= 0 {
		o.MemTableBytes = defaultMemTableBytes
	}
	o.MemTableBytes = max(o.MemTableBytes, minMemTableBytes)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o, nil
}
