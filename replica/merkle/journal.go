package merkle

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// The leaves are kept in the store so that a start need not read every cell. If each slot's
// leaves were updated in a row of their own, every write would cost one more row. So a lane
// adds just one row to each batch, to its journal: the new values of all leaves that the
// batch changes. Now and then a checkpoint writes the rows of the slots that have changed,
// and removes their journal entries. The values in a journal are absolute: an entry may be
// replayed over a row that is newer, as long as all later entries are replayed too.
//
//	leaves   hash 8 × LeavesPerSlot, cells 4, collectable 4, keys 4, expiring 4, ends 8, bytes 8,
//	         subexpiry 4, and where the slot has others: others 4, databases
//	journal  entries, one for each leaf: slot | flags 2, leaf | flags 1, hash 6,
//	         where entryCounts is set: cells, collectable, and where entryOthers is set: others,
//	         and where entryKeys is set: keys, expiring, ends, subexpiry,
//	         and where entryBytes is set: bytes, and where entryDBs is set: n, n × database
//	database its number 1 (not 0), keys, expiring, ends, subexpiry
//	mark     leavesFormat 1
//
// Integers are little-endian; the counts of an entry and of a database are varints. The mark is
// written last. Without it all other rows are void, and Open builds the leaves by reading the
// cells. So does a release that finds another leavesFormat, which keeps a rollback possible.
//
// A data directory from before format 5 has the key counts of
// database 0 only, under the mark leavesOfMainDB. Open then counts the keys of the other databases.
const (
	leavesFormat   = 5 // raised with any change of what leaves are made of
	leavesOfMainDB = 4

	leavesBytes = LeavesPerSlot*8 + 4 + 4 + 4 + 4 + 8 + 8 + 4
	othersBytes = 4
	minDBBytes  = 1 + 4

	entryCounts = 1 << 15
	entryKeys   = 1 << 14
	entryOthers = 1 << 7 // in the byte of the leaf
	entryBytes  = 1 << 6 // likewise
	entryDBs    = 1 << 5 // likewise
	hashBytes   = hashBits / 8

	// journalLimit is the size of the journal that makes a checkpoint due. A start has to
	// replay the journal; a checkpoint writes 2 MB.
	journalLimit = 16 << 20
	// checkpointBatch bounds a batch of a checkpoint: lanes wait behind it.
	checkpointBatch = 64 << 10
	// checkpointRetry is the pause after a checkpoint that the store refused.
	checkpointRetry = 10 * time.Second
)

// errLeaves means that the stored leaves are missing or malformed.
var errLeaves = errors.New("bad leaves")

// journal tells when a checkpoint is due.
type journal struct {
	bytes  atomic.Int64  // journalled since the last checkpoint
	due    chan struct{} // holds a token while a checkpoint is due
	marked atomic.Bool   // the mark is in the store
}

// grow counts what a lane has journalled, and requests a checkpoint if it is too much.
func (j *journal) grow(n int) {
	if j.bytes.Add(int64(n)) >= journalLimit {
		wakeup.Signal(j.due)
	}
}

func appendKeys(dst []byte, s KeySummary) []byte {
	dst = binary.AppendUvarint(dst, uint64(s.Keys))
	dst = binary.AppendUvarint(dst, uint64(s.Expiring))
	dst = binary.AppendUvarint(dst, s.Ends)
	return binary.AppendUvarint(dst, uint64(s.Subexpiry))
}

func readCount(r *codec.Reader) uint32 {
	n := r.Uint()
	r.Check(n < 1<<32)
	return uint32(n)
}

func readKeys(r *codec.Reader) KeySummary {
	return KeySummary{readCount(r), readCount(r), r.Uint(), readCount(r)}
}

// dbKeys is a slot's keys in one database.
type dbKeys struct {
	db uint8
	KeySummary
}

func readDatabase(r *codec.Reader) dbKeys {
	d := dbKeys{r.Byte(), readKeys(r)}
	r.Check(d.db > 0)
	return d
}

func appendSummary(dst []byte, summary *Summary) []byte {
	for _, h := range summary.Hash {
		dst = binary.LittleEndian.AppendUint64(dst, h)
	}
	main := summary.Keys[0]
	dst = binary.LittleEndian.AppendUint32(dst, summary.Cells)
	dst = binary.LittleEndian.AppendUint32(dst, summary.Collectable)
	dst = binary.LittleEndian.AppendUint32(dst, main.Keys)
	dst = binary.LittleEndian.AppendUint32(dst, main.Expiring)
	dst = binary.LittleEndian.AppendUint64(dst, main.Ends)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(summary.Bytes))
	dst = binary.LittleEndian.AppendUint32(dst, main.Subexpiry)
	if summary.OtherDBs == 0 {
		return dst // if a lane has just counted a key there, its journal has that too
	}
	dst = binary.LittleEndian.AppendUint32(dst, summary.OtherDBs)
	for _, db := range slices.Sorted(maps.Keys(summary.Keys)) {
		if db > 0 {
			dst = appendKeys(append(dst, db), summary.Keys[db])
		}
	}
	return dst
}

func decodeSummary(b []byte) (summary Summary, err error) {
	if len(b) >= leavesBytes+othersBytes {
		summary.OtherDBs = binary.LittleEndian.Uint32(b[leavesBytes:])
	}
	if len(b) != leavesBytes && summary.OtherDBs == 0 {
		return summary, fmt.Errorf("%w: %d bytes of a slot's", errLeaves, len(b))
	}
	r := codec.Read(b[min(len(b), leavesBytes+othersBytes):])
	for i := range summary.Hash {
		summary.Hash[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	b = b[8*LeavesPerSlot:]
	summary.Cells, summary.Collectable = binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	summary.addKeys(0, KeySummary{
		Keys: binary.LittleEndian.Uint32(b[8:]), Expiring: binary.LittleEndian.Uint32(b[12:]),
		Ends: binary.LittleEndian.Uint64(b[16:]), Subexpiry: binary.LittleEndian.Uint32(b[32:]),
	})
	summary.Bytes = int64(binary.LittleEndian.Uint64(b[24:]))
	for last := uint8(0); len(r.Rest) > 0; {
		d := readDatabase(&r)
		if r.Check(d.db > last); r.Bad {
			return summary, fmt.Errorf("%w: a slot's databases", errLeaves)
		}
		summary.addKeys(d.db, d.KeySummary)
		last = d.db
	}
	return summary, nil
}

// appendChange appends the entries of a change of s.
func appendChange(dst []byte, n *slotChange, s *slotCounts) []byte {
	flags := uint16(0)
	if n.Cells != s.cells.Load() || n.Collectable != s.collectable.Load() || n.OtherDBs != s.others.Load() {
		flags = entryCounts
	}
	var main KeySummary
	dbs := 0
	for i := range n.keys {
		if n.keys[i].of.db == 0 {
			flags, main = flags|entryKeys, n.keys[i].stored
		} else {
			dbs++
		}
	}
	sized := n.Bytes != s.bytes.Load()
	var buf [8]byte
	for mask := n.mask; mask != 0; mask &= mask - 1 {
		leaf := bits.TrailingZeros16(mask)
		dst = binary.LittleEndian.AppendUint16(dst, n.slot|flags)
		others := flags&entryCounts != 0 && n.OtherDBs > 0
		dst = append(dst, byte(leaf)|entryOthers*byte(count(others))|entryBytes*byte(count(sized))|entryDBs*byte(count(dbs > 0)))
		binary.LittleEndian.PutUint64(buf[:], n.Hash[leaf])
		dst = append(dst, buf[:hashBytes]...)
		if flags&entryCounts != 0 {
			dst = binary.AppendUvarint(dst, uint64(n.Cells))
			dst = binary.AppendUvarint(dst, uint64(n.Collectable))
		}
		if others {
			dst = binary.AppendUvarint(dst, uint64(n.OtherDBs))
		}
		if flags&entryKeys != 0 {
			dst = appendKeys(dst, main)
		}
		if sized {
			dst = binary.AppendUvarint(dst, uint64(n.Bytes))
		}
		if dbs > 0 {
			dst = binary.AppendUvarint(dst, uint64(dbs))
			for _, change := range n.keys {
				if change.of.db > 0 {
					dst = appendKeys(append(dst, change.of.db), change.stored)
				}
			}
		}
		flags, sized, dbs = 0, false, 0
	}
	return dst
}

// leafEntry is one entry of a journal.
type leafEntry struct {
	slot               uint16
	leaf               int
	hash               uint64
	counts             bool
	cells, collectable uint32
	others             uint32
	keys               []dbKeys // reused for the next entry
	sized              bool
	bytes              int64
}

// decodeEntries calls fn with the entries of a journal's row.
func decodeEntries(b []byte, fn func(leafEntry)) error {
	r := codec.Read(b)
	var e leafEntry
	for len(r.Rest) > 0 {
		slot, leaf := r.Uint16(), r.Byte()
		e = leafEntry{slot: slot &^ (entryCounts | entryKeys), leaf: int(leaf &^ (entryOthers | entryBytes | entryDBs)), keys: e.keys[:0]}
		if h := r.Take(hashBytes); h != nil {
			var buf [8]byte
			copy(buf[:], h)
			e.hash = binary.LittleEndian.Uint64(buf[:])
		}
		if e.counts = slot&entryCounts != 0; e.counts {
			e.cells, e.collectable = readCount(&r), readCount(&r)
		}
		if leaf&entryOthers != 0 {
			e.others = readCount(&r)
			r.Check(e.counts)
		}
		if slot&entryKeys != 0 {
			e.keys = append(e.keys, dbKeys{0, readKeys(&r)})
		}
		if e.sized = leaf&entryBytes != 0; e.sized {
			e.bytes = int64(r.Uint())
		}
		if leaf&entryDBs != 0 {
			for range r.Count(minDBBytes) {
				e.keys = append(e.keys, readDatabase(&r))
			}
		}
		r.Check(e.leaf < LeavesPerSlot)
		if r.Bad {
			return fmt.Errorf("%w: an entry of the journal", errLeaves)
		}
		fn(e)
	}
	return nil
}

// checkpoint writes the rows of all leaves that have changed since their rows were written,
// and then removes the journal entries that existed when it began. Lanes go on writing
// meanwhile. If a row has only a part of such a change, the entries that stay in the journal
// correct it at the next start. Rows are stored first, so a crash in between leaves rows
// that are newer than the journal, never a journal that lacks entries.
func (k *Maintainer) checkpoint() error {
	journalled := k.journal.bytes.Load()
	upTo := make([]uint64, len(k.writers))
	for i, w := range k.writers {
		upTo[i] = w.published.Load()
	}
	saved, err := k.saveLeaves()
	if err == nil {
		err = k.truncateJournal(upTo)
	}
	if err != nil {
		for _, slot := range saved {
			k.slots[slot].unsaved.Store(true)
		}
		return fmt.Errorf("saving Merkle leaves: %w", err)
	}
	k.journal.marked.Store(true)
	k.journal.bytes.Add(-journalled)
	return nil
}

// saveLeaves writes the rows of the unsaved slots. It returns these slots, which are no longer marked
// unsaved.
func (k *Maintainer) saveLeaves() (slots []uint16, err error) {
	b := k.o.Store.NewBatch()
	b.MarkFreesSpace() // it lets the journal be truncated
	if !k.journal.marked.Load() {
		b.DeleteRange(rowkey.LeavesRows())
	}
	var row, value []byte
	for i := range k.slots {
		s := &k.slots[i]
		if !s.unsaved.Load() && (k.journal.marked.Load() || s.cells.Load() == 0) {
			continue
		}
		s.unsaved.Store(false) // first: later changes are for the next checkpoint
		slots = append(slots, uint16(i))
		summary := k.Summary(uint16(i))
		row, value = rowkey.AppendLeaves(row[:0], uint16(i)), appendSummary(value[:0], &summary)
		b.Set(row, value)
		if b.Size() >= checkpointBatch {
			if err := k.o.Store.Write(b); err != nil {
				return slots, err
			}
			b = k.o.Store.NewBatch()
			b.MarkFreesSpace()
		}
	}
	return slots, k.o.Store.Write(b)
}

// truncateJournal removes the journals' rows below upTo, and all rows of lanes that no longer
// exist. It also writes the mark, which makes the rows of leaves valid.
func (k *Maintainer) truncateJournal(upTo []uint64) error {
	b := k.o.Store.NewBatch()
	b.MarkFreesSpace()
	for i, seq := range upTo {
		b.DeleteRange(rowkey.AppendJournal(nil, uint16(i), 0), rowkey.AppendJournal(nil, uint16(i), seq))
	}
	_, end := rowkey.JournalRows()
	b.DeleteRange(rowkey.AppendJournal(nil, uint16(len(upTo)), 0), end)
	b.Set(rowkey.AppendLeavesMark(nil), []byte{leavesFormat})
	return k.o.Store.Write(b)
}

// runCheckpoints makes checkpoints when they are due, until ctx ends.
func (k *Maintainer) runCheckpoints(ctx context.Context) {
	var retry <-chan time.Time
	if !k.journal.marked.Load() {
		retry = time.After(checkpointRetry)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.journal.due:
		case <-retry:
		}
		retry = nil
		if err := k.checkpoint(); err != nil {
			k.o.Log.Warn("cannot checkpoint the Merkle tree", "err", err)
			retry = time.After(checkpointRetry)
		}
	}
}
