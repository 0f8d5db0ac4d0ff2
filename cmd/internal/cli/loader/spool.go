package loader

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"math"
	"os"

	"github.com/dynaring/dynaring/storage/rdb"
)

// maxSpoolMemory is how much of a large key stays in memory. The rest goes to a temporary file.
const maxSpoolMemory = 4 << 20

// spool holds a large value as pieces that each fit in one command, so that it can be compared
// first, and sent more than once. A piece is stored as a varint length and a DUMP payload.
type spool struct {
	pieceBytes    int
	dropsSiblings bool // of fields

	kind     rdb.Kind
	added    bool
	elements int
	bytes    int64
	longest  int            // of its strings
	expiring int            // fields of a hash that have an expiry
	latest   int64          // of these expiries
	text     rdb.Value      // of a string, which is not divided
	stream   rdb.StreamData // of a stream, without its entries

	hasSiblings, needsMerge bool // of the pieces as they were added

	memory bytes.Buffer
	file   *os.File // nil until memory is full
}

func newSpool(pieceBytes int) *spool { return &spool{pieceBytes: pieceBytes} }

func (s *spool) isEmpty() bool { return !s.added }

// share returns some elements as a percentage of the value's.
func (s *spool) share(elements int) string {
	return fmt.Sprintf("%d%%", min(100*elements/max(s.elements, 1), 100))
}

// hasExpired reports whether the value is a hash whose fields have all expired.
func (s *spool) hasExpired(now int64) bool {
	return s.expiring > 0 && s.expiring == s.elements && s.latest <= now
}

// digest returns the [Digest] of the value, without the fields that expire up to the horizon.
func (s *spool) digest(horizon int64) (uint64, error) {
	var d Digest
	for piece, err := range s.pieces() {
		if err != nil {
			return 0, err
		}
		if piece.Kind == rdb.Stream {
			piece.Stream = &rdb.StreamData{Entries: piece.Stream.Entries}
		}
		d.Add(piece.WithoutExpired(horizon))
	}
	d.Add(rdb.Value{Kind: rdb.Stream, Stream: &s.stream})
	return d.Sum(), nil
}

func (s *spool) addAll(pieces iter.Seq2[rdb.Value, error]) error {
	for v, err := range pieces {
		if err == nil {
			err = s.add(v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *spool) add(v rdb.Value) error {
	s.kind, s.added = v.Kind, true
	switch v.Kind {
	case rdb.String:
		s.text = v
		return nil
	case rdb.Stream:
		s.stream = *v.Stream
		s.stream.Entries = nil
	}
	s.hasSiblings, s.needsMerge = s.hasSiblings || v.HasSiblings(), s.needsMerge || v.NeedsMerge()
	if s.dropsSiblings {
		v = v.WithoutSiblings()
	}
	for _, expiry := range v.Expiries {
		s.expiring, s.latest = s.expiring+int(min(expiry, 1)), max(s.latest, expiry)
	}
	_, longest := v.Size()
	s.elements, s.longest = s.elements+v.Len(), max(s.longest, longest)
	for piece := range splitValue(v, s.pieceBytes) {
		if err := s.store(rdb.Append(nil, piece)); err != nil {
			return fmt.Errorf("a large key needs a temporary file: name a folder with free space in TMPDIR: %w", err)
		}
	}
	return nil
}

func (s *spool) store(payload []byte) (err error) {
	record := append(binary.AppendUvarint(nil, uint64(len(payload))), payload...)
	s.bytes += int64(len(record))
	if s.bytes <= maxSpoolMemory {
		s.memory.Write(record)
		return nil
	}
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "dynaring-key-*"); err != nil {
			return err
		}
		os.Remove(s.file.Name()) // so that it goes with the process; close tries again
	}
	_, err = s.file.Write(record)
	return err
}

// pieces returns the stored pieces from the first on. Its errors are refusals.
func (s *spool) pieces() iter.Seq2[rdb.Value, error] {
	return func(yield func(rdb.Value, error) bool) {
		var all io.Reader = bytes.NewReader(s.memory.Bytes())
		if s.file != nil {
			all = io.MultiReader(all, io.NewSectionReader(s.file, 0, math.MaxInt64))
		}
		for r := bufio.NewReader(all); ; {
			v, err := readPiece(r)
			if err != nil && err != io.EOF {
				yield(v, refusal{err})
			}
			if err != nil || !yield(v, nil) {
				return
			}
		}
	}
}

func readPiece(r *bufio.Reader) (rdb.Value, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return rdb.Value{}, err
	}
	payload := make([]byte, n)
	if _, err := io.ReadFull(r, payload); err != nil {
		return rdb.Value{}, fmt.Errorf("reading a temporary file: %w", err)
	}
	return rdb.Parse(payload, math.MaxInt)
}

// close removes the temporary file. s may be nil.
func (s *spool) close() {
	if s != nil && s.file != nil {
		s.file.Close()
		os.Remove(s.file.Name())
		s.file = nil
	}
}

// splitValue divides the elements of a collection into pieces of at most limit bytes. A larger
// element is a piece by itself.
func splitValue(v rdb.Value, limit int) iter.Seq[rdb.Value] {
	const overhead = 16 // that a node adds for each element when it checks --max-value
	return func(yield func(rdb.Value) bool) {
		from, size, n := 0, 0, v.Len()
		for i := range n {
			element := v.Slice(i, i+1)
			elementSize, _ := element.Size()
			if size += elementSize + overhead; size > limit && i > from {
				if !yield(v.Slice(from, i)) {
					return
				}
				from, size = i, elementSize+overhead
			}
		}
		if from < n {
			yield(v.Slice(from, n))
		}
	}
}
