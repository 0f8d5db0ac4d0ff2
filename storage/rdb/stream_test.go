package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func drawIDs(t *rapid.T, name string) []ID {
	part := rapid.OneOf(rapid.Uint64Range(0, 5), rapid.Uint64())
	ids := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) ID { return ID{part.Draw(t, "ms"), part.Draw(t, "seq")} }), 0, 250).Draw(t, name)
	slices.SortFunc(ids, ID.compare)
	return slices.Compact(ids)
}

func drawStream(t *rapid.T) *StreamData {
	word := rapid.Map(rapid.OneOf(rapid.SampledFrom([]string{"", "a", "b", "-5", "123456789012"}), rapid.StringN(0, 200, -1)), func(s string) []byte { return []byte(s) })
	s := &StreamData{Added: rapid.Uint64Range(1000, math.MaxUint64).Draw(t, "added")}
	for _, id := range drawIDs(t, "entries") {
		pairs := rapid.SliceOfN(word, 2, 6).Draw(t, "pairs")
		s.Entries = append(s.Entries, Entry{id, pairs[:len(pairs)/2*2]})
		s.Last = id
	}
	names := rapid.SliceOfNDistinct(word, 0, 3, func(b []byte) string { return string(b) })
	for _, name := range names.Draw(t, "groups") {
		g := Group{Name: name, Last: s.Last, Read: rapid.Int64Min(-1).Draw(t, "read")}
		for _, name := range names.Draw(t, "consumers") {
			seen := rapid.Int64().Draw(t, "seen")
			g.Consumers = append(g.Consumers, Consumer{name, seen, seen})
		}
		if len(g.Consumers) > 0 {
			for _, id := range drawIDs(t, "pending") {
				of := rapid.IntRange(0, len(g.Consumers)-1).Draw(t, "of")
				g.Pending = append(g.Pending, Pending{id, of, rapid.Int64().Draw(t, "time"), rapid.Uint64().Draw(t, "times")})
			}
		}
		s.Groups = append(s.Groups, g)
	}
	return s
}

// A stream survives a round trip, if it is within the limit.
func TestStreamRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := Value{Kind: Stream, Stream: drawStream(t)}
		payload, n := Append(nil, v), size(v)
		if got, err := Parse(payload, n); err != nil || !same(got, v) {
			t.Fatalf("%s\n%v, want\n%s", text(got), err, text(v))
		}
		if n > 0 {
			if _, err := Parse(payload, n-1); !errors.As(err, new(*SizeError)) {
				t.Fatalf("a limit of one byte less: %v", err)
			}
		}
	})
}

// streamBody is a small stream, as Redis writes it in one of its forms.
func streamBody(kind byte) string {
	one, two := string(appendID(nil, ID{1, 1})), string(appendID(nil, ID{1, 2}))
	node := sized("\x11\x00" + "\x02\x01\x00\x01\x01\x01\x81a\x02\x00\x01" + // 2 entries, none deleted, 1 name
		"\x02\x01\x00\x01\x00\x01\x81x\x02\x04\x01" + "\x00\x01\x00\x01\x01\x01\x01\x01\x81b\x02\x07\x01\x06\x01" + "\xff")
	state, read, active, end := "", "", "", ""
	if kind != typeStream {
		state, read = "\x01\x01"+"\x00\x00"+"\x05", "\x04"
	}
	if kind >= typeStream3 {
		active = "\x08\x00\x00\x00\x00\x00\x00\x00"
	}
	if kind >= typeStream5 {
		end = "\x00"
	}
	if kind >= typeStream4 {
		end += "\x3c\x09" + "\x01\x01p\x00" + "\x02\x01" // a producer whose ids have expired
	}
	return string(kind) + "\x01" + "\x10" + one + packed(0, node)[1:] + "\x02" + "\x01\x02" + state +
		"\x01" + "\x01g" + "\x01\x02" + read + "\x01" + two + "\x09\x00\x00\x00\x00\x00\x00\x00" + "\x03" +
		"\x01" + "\x01c" + "\x07\x00\x00\x00\x00\x00\x00\x00" + active + "\x01" + two + end
}

// Every stream encoding that Redis has used is parsed. That of Redis 5 and 6 lacks some
// metadata.
func TestStreamForms(t *testing.T) {
	const want = `stream last {1 2}, deleted {0 0}, added %d, entries {1 1}["a" "x"] {1 2}["b" "7"]
group "g" {1 2} read %d, pending [{ID:{Ms:1 Seq:2} Consumer:0 Delivered:9 Times:3}], "c" seen 7`
	for kind, numbers := range map[byte][]any{typeStream: {2, -1}, typeStream2: {5, 4}, typeStream3: {5, 4}, typeStream4: {5, 4}, typeStream5: {5, 4}} {
		body := streamBody(kind)
		v, err := Parse(seal(body), limit)
		want := fmt.Sprintf(want, numbers...)
		if kind >= typeStream4 {
			want = strings.Replace(want, "\n", "\nidempotence {60 9 [] 2 1}\n", 1)
		}
		if err != nil || text(v) != want {
			t.Fatalf("%d: %s, %v", kind, text(v), err)
		}
		if c := v.Stream.Groups[0].Consumers[0]; (c.Active == 8) != (kind >= typeStream3) || c.Active < c.Seen {
			t.Errorf("%d: the consumer was last active at %d", kind, c.Active)
		}
		for i := 1; i < len(body); i++ { // truncated payloads
			if _, err := Parse(seal(body[:i]), limit); err != ErrFormat {
				t.Errorf("%d, %d bytes: %v", kind, i, err)
			}
		}
	}
}

// Inconsistent streams are refused.
func TestBadStreams(t *testing.T) {
	good := streamBody(typeStream2)
	for _, c := range []struct{ old, new string }{
		{"\x01\x10", "\x01\x11"}, // an id that is too long
		{"\x02\x01\x00\x01\x01\x01\x81a", "\x01\x01\x00\x01\x01\x01\x81a"},                 // fewer entries than follow
		{"\x02\x01\x02\x01\x01\x00\x00\x05", "\x03\x01\x02\x01\x01\x00\x00\x05"},           // a wrong number of entries
		{"\x02\x01\x02\x01\x01\x00\x00\x05", "\x02\x01\x01\x01\x01\x00\x00\x05"},           // a last id below an entry's
		{"\x00\x01\x00\x01\x01\x01\x01\x01\x81b", "\x00\x01\x00\x01\x00\x01\x01\x01\x81b"}, // an id twice
		{"\x01\x01c", "\x00\x01c"}, // no consumer has the pending entry
	} {
		if strings.Count(good, c.old) != 1 {
			t.Fatalf("%q is there %d times", c.old, strings.Count(good, c.old))
		}
		if v, err := Parse(seal(strings.Replace(good, c.old, c.new, 1)), limit); err != ErrFormat {
			t.Errorf("%q: %s, %v", c.new, text(v), err)
		}
	}
}

// Around each length at which a back-length grows, a stream is written in Redis 7.0's form, except where servers
// disagree on that. The back-lengths of either kind of server are read, and a wrong one is noticed.
func TestBackLengths(t *testing.T) {
	t.Parallel()
	for _, edge := range []int{125, 4095, 16378, 2097146} {
		for n := edge - 2; n <= edge+2; n++ {
			v := Value{Kind: Stream, Stream: &StreamData{Last: ID{1, 1}, Added: 1, Groups: []Group{{Consumers: []Consumer{{Seen: 5}}}}}}
			v.Stream.Entries = []Entry{{ID{1, 1}, [][]byte{[]byte("body"), make([]byte, n), []byte("kind"), []byte("b")}}}
			payload, want := Append(nil, v), [2]byte{typeStream2, streams}
			if n == 16378 || n == 2097146 {
				want = [2]byte{typeStream5, redis88}
			}
			got, err := Parse(payload, 4<<20)
			if form := [2]byte{payload[0], payload[len(payload)-footerSize]}; form != want || err != nil || !reflect.DeepEqual(got.Stream.Entries, v.Stream.Entries) {
				t.Errorf("%d bytes: type and version %v, want %v; %v", n, form, want, err)
			}
		}
	}
	for n, forms := range map[int][]string{16378: {"\x7f\xff", "\x00\xff\xff"}, 2097146: {"\x7f\xff\xff", "\x00\xff\xff\xff"}} {
		entry := string(binary.LittleEndian.AppendUint32([]byte{0xf0}, uint32(n))) + strings.Repeat("a", n)
		for _, form := range append(forms, "\x01"+forms[0][1:]) {
			v, err := Parse(seal("\x12\x01"+packed(nodePacked, sized("\x02\x00"+entry+form+"\x81b\x02\xff"))), 4<<20)
			if right := err == nil && string(v.Elements[1]) == "b"; right != slices.Contains(forms, form) || !right && err != ErrFormat {
				t.Errorf("%d bytes, back-length %x: %s, %v", n, form, text(v), err)
			}
		}
	}
}
