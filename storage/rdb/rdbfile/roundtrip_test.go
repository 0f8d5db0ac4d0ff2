package rdbfile

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

// describe prints a key and its value, whatever the order of a set's or hash's elements.
func describe(k Key, v rdb.Value) string {
	var elements []string
	for i, m := range v.Members {
		if elements = append(elements, strconv.Quote(string(m))); v.Kind == rdb.SortedSet {
			elements[i] += fmt.Sprint("=", v.Scores[i])
		}
	}
	for i := range len(v.Pairs) / 2 {
		if elements = append(elements, fmt.Sprintf("%q", v.Pairs[2*i:2*i+2])); v.FieldExpiry(i) != 0 {
			elements[i] += fmt.Sprint("@", v.FieldExpiry(i))
		}
	}
	for i, siblings := range v.ElementsWithSiblings() {
		elements = append(elements, fmt.Sprint(v.NameAt(i), siblings))
	}
	slices.Sort(elements)
	if v.Stream != nil && v.Stream.Idempotence != nil { // else its address would be printed
		s := *v.Stream
		elements, s.Idempotence, v.Stream = []string{fmt.Sprint(*s.Idempotence)}, nil, &s
	}
	if v.Siblings != nil { // the newest has the key's expiry
		v.Siblings = append(slices.Clip(v.Siblings.Older()), version.CarriedValue{Kept: v.Siblings.Newest().Kept})
	}
	return fmt.Sprintf("%d %q %d %v: %d %q %q %v %v", k.DB, k.Name, k.Expiry, v.Siblings, v.Kind, v.String, v.Elements, elements, v.Stream)
}

// join appends a piece to a value.
func join(v, piece rdb.Value) rdb.Value {
	if v.Stream != nil {
		piece.Stream.Entries = append(v.Stream.Entries, piece.Stream.Entries...)
	}
	piece.Members, piece.Scores = append(v.Members, piece.Members...), append(v.Scores, piece.Scores...)
	for i := range len(piece.Pairs) / 2 {
		v.AddField(piece.Pairs[2*i], piece.Pairs[2*i+1], piece.FieldExpiry(i))
	}
	piece.Pairs, piece.Expiries, piece.Elements = v.Pairs, v.Expiries, append(v.Elements, piece.Elements...)
	return piece
}

// describeAll describes every record, and checks that payloads agree with pieces.
func describeAll(r *Reader, err error) (all []string, _ error) {
	for err == nil {
		var rec *Record
		if rec, err = r.Next(); err != nil {
			break
		}
		var v rdb.Value
		var skipped error
		for piece, err := range r.Pieces() {
			if skipped = err; err == nil {
				v = join(v, piece)
			} else if !Skipped(err) {
				return all, err
			}
		}
		switch {
		case skipped != nil:
			all = append(all, fmt.Sprintf("%q: %v", rec.Name, skipped))
			continue
		case rec.Type != KeyRecord:
			all = append(all, fmt.Sprintf("%d %s", rec.Type, rec.Data))
			continue
		}
		all = append(all, describe(rec.Key, v))
		if whole, err := rdb.Parse(rec.Payload, math.MaxInt32); rec.Payload != nil && describe(rec.Key, whole) != describe(rec.Key, v) {
			panic(fmt.Sprintf("the payload of %q differs from its pieces: %v", rec.Name, err))
		}
	}
	if err == io.EOF {
		return all, nil
	}
	return all, err
}

// word is a function, because parallel tests cannot share a generator.
func word() *rapid.Generator[[]byte] {
	return rapid.OneOf(
		rapid.SliceOfN(rapid.Byte(), 0, 70),
		rapid.Map(rapid.Int64(), func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }),
	)
}

func drawValue(t *rapid.T) rdb.Value {
	v := rdb.Value{Kind: rdb.Kind(rapid.IntRange(0, int(rdb.Stream)).Draw(t, "kind"))}
	names := rapid.SliceOfNDistinct(word(), 1, 40, func(b []byte) string { return string(b) }).Draw(t, "names")
	switch v.Kind {
	case rdb.String:
		v.String = names[0]
	case rdb.List:
		v.Elements = names
	case rdb.Set:
		v.Members = names
	case rdb.SortedSet:
		v.Members, v.Scores = names, rapid.SliceOfN(rapid.Float64(), len(names), len(names)).Draw(t, "scores")
	case rdb.Hash:
		expiry := rapid.OneOf(rapid.Just[int64](0), rapid.Int64Range(0, rapid.SampledFrom([]int64{0, rdb.MaxFieldExpiry}).Draw(t, "latest")))
		for _, name := range names {
			v.AddField(name, word().Draw(t, "value"), expiry.Draw(t, "expiry"))
		}
	case rdb.Stream:
		if v.Stream = streamOf(names[1:]); rapid.Bool().Draw(t, "idempotent") {
			ids := []rdb.IdempotentID{{Name: names[0], Entry: v.Stream.Last}}
			v.Stream.Idempotence = &rdb.Idempotence{Seconds: 5, MaxIDs: 7, Producers: []rdb.Producer{{Name: names[0], IDs: ids}}, Added: 3}
		}
	}
	return v
}

// streamOf returns a stream with an entry for each value, and a group.
func streamOf(values [][]byte) *rdb.StreamData {
	s := &rdb.StreamData{Last: rdb.ID{Ms: 1 << 40, Seq: 1}, MaxDeleted: rdb.ID{Ms: 1}, Added: uint64(len(values)) + 2}
	for i, value := range values {
		id := rdb.ID{Ms: uint64(2 + i), Seq: uint64(i % 3)}
		s.Entries = append(s.Entries, rdb.Entry{ID: id, Pairs: [][]byte{{'f', byte('0' + i%5/4)}, value}})
	}
	s.Groups = []rdb.Group{{
		Name: []byte("group"), Last: rdb.ID{Ms: 2}, Read: 2, Consumers: []rdb.Consumer{{Name: []byte("consumer"), Seen: 7, Active: 7}},
		Pending: []rdb.Pending{{ID: rdb.ID{Ms: 2}, Delivered: 5, Times: 3}},
	}}
	return s
}

// writeInPages writes a collection in pages of one element.
func writeInPages(w *Writer, k Key, v rdb.Value) error {
	err := w.BeginKey(k, rdb.PrologueOf(v))
	for i := range v.Len() {
		nth := func(all [][]byte, width int) [][]byte { return all[min(len(all), i*width):min(len(all), (i+1)*width)] }
		page := rdb.Value{Kind: v.Kind, Members: nth(v.Members, 1), Pairs: nth(v.Pairs, 2), Elements: nth(v.Elements, 1)}
		if v.Scores != nil {
			page.Scores = v.Scores[i : i+1]
		}
		if v.Stream != nil {
			page.Stream = &rdb.StreamData{Entries: v.Stream.Entries[i : i+1]}
		}
		err = errors.Join(err, w.WritePage(page))
	}
	if v.Stream != nil {
		metadata := *v.Stream
		metadata.Entries = nil
		err = errors.Join(err, w.WritePage(rdb.Value{Kind: rdb.Stream, Stream: &metadata}))
	}
	return errors.Join(err, w.EndKey())
}

// drawFile returns a file, and the descriptions of its keys.
func drawFile(t *rapid.T) (file []byte, want []string) {
	var out bytes.Buffer
	w := NewWriter(&out, Header{Version: rapid.SampledFrom([]int{0, VersionRedis74}).Draw(t, "version")})
	for range rapid.IntRange(0, 5).Draw(t, "keys") {
		k := Key{DB: rapid.IntRange(0, 99).Draw(t, "db"), Name: word().Draw(t, "key"), Expiry: rapid.Int64Min(0).Draw(t, "expiry")}
		v := drawValue(t)
		var older version.Carried
		for _, value := range rapid.SliceOfN(word(), 0, 2).Draw(t, "siblings") {
			older = append(older, version.CarriedValue{Value: value, Expiry: k.Expiry % rdb.MaxFieldExpiry / 2, Kept: rapid.Bool().Draw(t, "kept")})
		}
		write := (*Writer).WriteKey
		if v.Kind != rdb.String && rapid.Bool().Draw(t, "paged") {
			write = writeInPages
		} else if v.Kind == rdb.Hash {
			v.SetSiblings(v.Pairs[0], append(older, version.CarriedValue{Value: v.Pairs[1]}))
		} else if kept := rapid.Bool().Draw(t, "kept"); v.Kind == rdb.String && (kept || older != nil) {
			v.Siblings = append(older, version.CarriedValue{Value: v.String, Kept: kept})
		}
		must(t, write(w, k, v))
		want = append(want, describe(k, v))
	}
	must(t, w.Close())
	return out.Bytes(), want
}

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectRecords(t rapid.TB, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got\n%.3000s\nwant\n%.3000s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func gzipped(b []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(b) // a Buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}

func TestRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		file, want := drawFile(t)
		o := Options{PieceSize: rapid.IntRange(0, 300).Draw(t, "piece")}
		got, err := describeAll(NewReader(iotest.OneByteReader(bytes.NewReader(file)), o))
		must(t, err)
		expectRecords(t, got, want)
	})
}

func TestAnEmbeddedFileIsSkippedToItsLastByte(t *testing.T) {
	t.Parallel()
	const behind = "*1\r\n$4\r\nPING\r\n"
	rapid.Check(t, func(t *rapid.T) {
		file, want := drawFile(t)
		src := bufio.NewReaderSize(bytes.NewReader(append(file, behind...)), rapid.IntRange(16, 500).Draw(t, "buffer"))
		r, err := NewEmbeddedReader(src, Options{PieceSize: 50})
		for err == nil {
			if _, err = r.Next(); err == nil && rapid.Bool().Draw(t, "begin the value") {
				for range r.Pieces() {
					break
				}
			}
		}
		if rest, _ := io.ReadAll(src); err != io.EOF || string(rest) != behind || r.Summary().Keys != int64(len(want)) {
			t.Fatalf("%v after %d of %d keys; left %q", err, r.Summary().Keys, len(want), rest)
		}
	})
}

const library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"

func words(s string) [][]byte { return bytes.Fields([]byte(s)) }

var secretSibling = version.CarriedValue{Value: []byte("secret")}

// sampleFile returns a small backup with everything that a Writer can write.
func sampleFile(t testing.TB) []byte {
	var out bytes.Buffer
	w := NewWriter(&out, Header{Cluster: "c1", Time: time.UnixMilli(1700000000123), Keys: 5, Promise: Promise{Moment: true}})
	w.Weaken(Promise{Missing: []string{"n2"}, Reason: "n2 is down"})
	must(t, errors.Join(
		w.WriteUsers([]byte("secret users")),
		w.WriteFunction(library),
		w.WriteKey(Key{Name: []byte("string"), Expiry: 1 << 42}, rdb.StringOf(version.Carried{secretSibling, {Value: []byte("bread")}})),
		w.WriteKey(Key{Name: []byte("list"), DB: 3}, rdb.Value{Kind: rdb.List, Elements: words("a 1 a")}),
		w.WriteKey(Key{Name: []byte("set")}, rdb.Value{Kind: rdb.Set, Members: words("a 70000")}),
		w.WriteKey(Key{Name: []byte("hash"), DB: 3}, rdb.Value{Kind: rdb.Hash, Pairs: words("a 1 b 2")}),
		w.WriteKey(Key{Name: []byte("zset")}, rdb.Value{Kind: rdb.SortedSet, Members: words("a b"), Scores: []float64{0.1, math.Inf(1)}}),
		w.WriteKey(Key{Name: []byte("stream")}, rdb.Value{Kind: rdb.Stream, Stream: streamOf(words(strings.Repeat("v ", 18)))}),
		w.Close(),
	))
	return out.Bytes()
}

func TestVerifySummarisesABackup(t *testing.T) {
	t.Parallel()
	file := sampleFile(t)
	want := fmt.Sprintf("%+v", Summary{
		Header: Header{
			Cluster: "c1", Time: time.UnixMilli(1700000000123), Keys: 5, Promise: Promise{Moment: true},
			Version: 10, Server: "dynaring", Aux: map[string]string{"redis-bits": "64"},
		},
		Promise: Promise{Missing: []string{"n2"}, Reason: "n2 is down"},
		Keys:    6, Databases: map[int]int64{0: 4, 3: 2}, Expiring: 1, Siblings: 1, Functions: 1,
		Bytes: int64(len(file)), Users: true, Checksummed: true,
	})
	withMark := append(slices.Clip(file), strings.Repeat("a0", eofMarkSize/2)...)
	for _, file := range [][]byte{file, gzipped(file), withMark} {
		if got, err := Verify(bytes.NewReader(file)); err != nil || fmt.Sprintf("%+v", got) != want {
			t.Errorf("got %+v, %v\nwant %s", got, err, want)
		}
	}
}

func TestAWriterThatWasMisusedCompletesNoFile(t *testing.T) {
	t.Parallel()
	page := rdb.Value{Kind: rdb.List, Elements: words("a b")}
	for name, misuse := range map[string]func(w *Writer) error{
		"too few": func(w *Writer) error {
			return cmp.Or(w.BeginKey(Key{}, rdb.Prologue{Kind: rdb.List, Count: 3}), w.WritePage(page), w.EndKey())
		},
		"too many": func(w *Writer) error {
			return cmp.Or(w.BeginKey(Key{}, rdb.Prologue{Kind: rdb.List, Count: 1}), w.WritePage(page))
		},
		"other kind": func(w *Writer) error {
			return cmp.Or(w.BeginKey(Key{}, rdb.Prologue{Kind: rdb.Set, Count: 2}), w.WritePage(page))
		},
		"empty": func(w *Writer) error { return w.WriteKey(Key{}, rdb.Value{Kind: rdb.Set}) },
		"unfinished": func(w *Writer) error {
			return cmp.Or(w.BeginKey(Key{}, rdb.Prologue{Kind: rdb.List, Count: 2}), w.Close())
		},
	} {
		var out bytes.Buffer
		if w := NewWriter(&out, Header{}); misuse(w) == nil || w.Close() == nil || out.Len() > 0 {
			t.Errorf("%s: no error, or %d bytes written", name, out.Len())
		}
	}
}
