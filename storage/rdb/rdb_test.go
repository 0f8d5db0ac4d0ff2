package rdb

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"
)

const limit = 1 << 20

// seal makes a payload of a type and a value, as Redis 7.0 does.
func seal(body string) []byte { return sealAs(10, body) }

func sealAs(version uint16, body string) []byte {
	b := binary.LittleEndian.AppendUint16([]byte(body), version)
	return binary.LittleEndian.AppendUint64(b, Checksum(0, b))
}

// text shows a value. Of a long string it shows the beginning and the length.
func text(v Value) string {
	var b strings.Builder
	b.WriteString([]string{"string", "set", "hash", "list", "sorted set", "stream"}[v.Kind])
	all := slices.Concat(v.Members, v.Pairs, v.Elements)
	if v.Kind == String {
		all = [][]byte{v.String}
	}
	for _, s := range all {
		if len(s) > 40 {
			fmt.Fprintf(&b, " %q...(%d)", s[:10], len(s))
		} else {
			fmt.Fprintf(&b, " %q", s)
		}
	}
	if v.Expiries != nil {
		fmt.Fprintf(&b, " expiries %v", v.Expiries)
	}
	for _, score := range v.Scores {
		fmt.Fprintf(&b, " %v", score)
	}
	if v.Stream != nil {
		fmt.Fprintf(&b, " last %v, deleted %v, added %d, entries", v.Stream.Last, v.Stream.MaxDeleted, v.Stream.Added)
		for i, e := range v.Stream.Entries {
			if i < 5 || i == len(v.Stream.Entries)-1 {
				fmt.Fprintf(&b, " %v%.40q", e.ID, e.Pairs)
			}
		}
		if x := v.Stream.Idempotence; x != nil {
			fmt.Fprintf(&b, "\nidempotence %v", *x)
		}
		for _, g := range v.Stream.Groups {
			fmt.Fprintf(&b, "\ngroup %q %v read %d, pending %+v", g.Name, g.Last, g.Read, g.Pending)
			for _, c := range g.Consumers {
				fmt.Fprintf(&b, ", %q seen %d", c.Name, c.Seen)
			}
		}
	}
	return b.String()
}

// Payloads written by a real redis-server are parsed.
func TestRedis(t *testing.T) {
	datadriven.RunTest(t, "testdata/redis/payloads", func(t *testing.T, d *datadriven.TestData) string {
		payload, err := hex.DecodeString(d.Input)
		if err != nil {
			t.Fatal(err)
		}
		v, err := Parse(payload, limit)
		if err != nil {
			return err.Error()
		}
		return text(v)
	})
}

func drawValue(t *rapid.T) Value {
	one := rapid.OneOf(
		rapid.SliceOf(rapid.Byte()),
		rapid.Map(rapid.StringMatching(`-?[0-9]{1,12}`), func(s string) []byte { return []byte(s) }),
		rapid.Map(rapid.SampledFrom([]int{0, 63, 64, 16383, 16384, 100_000}), func(n int) []byte { return make([]byte, n) }),
	)
	some := rapid.SliceOfNDistinct(one, 1, 100, func(b []byte) string { return string(b) })
	v := Value{Kind: Kind(rapid.IntRange(int(String), int(SortedSet)).Draw(t, "kind"))}
	switch v.Kind {
	case String:
		v.String = one.Draw(t, "string")
	case Set:
		v.Members = some.Draw(t, "members")
	case SortedSet:
		v.Members = some.Draw(t, "members")
		for range v.Members {
			v.Scores = append(v.Scores, rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{math.Inf(1), math.Inf(-1), 7})).Draw(t, "score"))
		}
	case Hash:
		latest := rapid.SampledFrom([]int64{0, 2, MaxFieldExpiry}).Draw(t, "latest")
		for _, field := range some.Draw(t, "fields") {
			v.AddField(field, one.Draw(t, "value"), rapid.Int64Range(0, latest).Draw(t, "expiry"))
		}
	case List:
		v.Elements = rapid.SliceOfN(one, 1, 100).Draw(t, "elements")
	}
	return v
}

func streamText(s StreamData) string {
	producers := s.Idempotence
	s.Idempotence = nil
	return fmt.Sprint(s, producers)
}

func same(a, b Value) bool {
	return a.Kind == b.Kind && bytes.Equal(a.String, b.String) &&
		slices.EqualFunc(a.Members, b.Members, bytes.Equal) && slices.EqualFunc(a.Pairs, b.Pairs, bytes.Equal) &&
		slices.EqualFunc(a.Elements, b.Elements, bytes.Equal) && slices.Equal(a.Scores, b.Scores) && slices.Equal(a.Expiries, b.Expiries) &&
		(a.Kind != Stream || streamText(*a.Stream) == streamText(*b.Stream))
}

// size is the measure of a value that the limit applies to.
func size(v Value) int {
	n, _ := v.Size()
	return n
}

// A value survives a round trip, if it is within the limit.
func TestRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawValue(t)
		payload, n := Append(nil, v), size(v)
		if got, err := Parse(payload, n); err != nil || !same(got, v) {
			t.Fatalf("%s, %v", text(got), err)
		}
		if n > 0 {
			if _, err := Parse(payload, n-1); !errors.As(err, new(*SizeError)) {
				t.Fatalf("a limit of one byte less: %v", err)
			}
		}
	})
}

// sized builds a listpack or a ziplist by prefixing its size.
func sized(s string) string {
	return string(binary.LittleEndian.AppendUint32(nil, uint32(len(s)+4))) + s
}

// packed is a type and its compact encoding.
func packed(kind byte, s string) string {
	return string(appendLength([]byte{kind}, len(s))) + s
}

var good = []struct{ body, want string }{
	{"\x00\x05hello", `string "hello"`},
	{"\x00\xc0\xff", `string "-1"`},
	{"\x00\xc1\x00\x80", `string "-32768"`},
	{"\x00\xc2\xff\xff\xff\x7f", `string "2147483647"`},
	{"\x00\x80\x00\x00\x00\x02ab", `string "ab"`},
	{"\x00\x81\x00\x00\x00\x00\x00\x00\x00\x02ab", `string "ab"`},
	{"\x00\xc3\x09\x40\x64\x01aa\xe0\x57\x00\x01aa", `string "aaaaaaaaaa"...(100)`}, // as Redis packs it
	{"\x02\x02\x01a\xc0\x07", `set "a" "7"`},
	{"\x04\x02\x01a\x01b\x00\x00", `hash "a" "b" "" ""`},
	{"\x01\x04\x01a\xc0\x07\x00\x01a", `list "a" "7" "" "a"`},

	{"\x03\x04\x01a\x011\xc0\x07\x04-1.5\x01b\xfe\x01c\xff", `sorted set "a" "7" "b" "c" 1 -1.5 +Inf -Inf`},
	{"\x05\x02\x01a\x00\x00\x00\x00\x00\x00\xf8\x3f\x01b\x00\x00\x00\x00\x00\x00\xf0\xff", `sorted set "a" "b" 1.5 -Inf`},
	{packed(typeSortedPack, sized("\x04\x00\x81a\x02\x07\x01\x81b\x02\x832.5\x04\xff")), `sorted set "a" "b" 7 2.5`},
	{packed(typeSortedZip, sized("\x12\x00\x00\x00\x04\x00"+
		"\x00\x01a"+"\x03\xf1"+"\x02\x01b"+"\x03\x03inf"+"\xff")), `sorted set "a" "b" 0 +Inf`},

	{packed(typeSetIntset, "\x02\x00\x00\x00\x02\x00\x00\x00\xff\xff\x07\x00"), `set "-1" "7"`},
	{packed(typeSetListpack, sized("\x02\x00\x81a\x02\x07\x01\xff")), `set "a" "7"`},
	{packed(typeSetListpack, sized("\xff\xff\x81a\x02\x07\x01\xff")), `set "a" "7"`},
	{packed(typeHashListpack, sized("\x02\x00\x81a\x02\xdf\xff\x02\xff")), `hash "a" "-1"`},

	{packed(typeHashZiplist, sized("\x12\x00\x00\x00\x04\x00"+
		"\x00\x01a"+"\x03\xf1"+"\x02\x01b"+"\x03\xfd"+"\xff")), `hash "a" "0" "b" "12"`},
	{packed(typeHashZiplist, sized("\x57\x01\x00\x00\x0a\x00"+
		"\x00\x01a"+"\x03\xfe\x80"+"\x03\x01b"+"\x03\xc0\x00\x80"+"\x04\x01c"+"\x03\xf0\x00\x00\x80"+
		"\x05\x01d"+"\x03\xd0\x00\x00\x00\x80"+
		"\x06\x41\x2c"+strings.Repeat("e", 300)+"\xfe\x2f\x01\x00\x00\xe0\x00\x00\x00\x00\x00\x00\x00\x80"+"\xff")),
		`hash "a" "-128" "b" "-32768" "c" "-8388608" "d" "-2147483648" "eeeeeeeeee"...(300) "-9223372036854775808"`},

	{packed(typeListZiplist, sized("\x0d\x00\x00\x00\x02\x00"+"\x00\x01a"+"\x03\xf1"+"\xff")), `list "a" "0"`},
	{"\x0e\x03" + packed(0, sized("\x0d\x00\x00\x00\x02\x00"+"\x00\x01a"+"\x03\xf1"+"\xff"))[1:] +
		packed(0, sized("\x0a\x00\x00\x00\x00\x00\xff"))[1:] + // an empty node
		packed(0, sized("\x0a\x00\x00\x00\x01\x00"+"\x00\x01a"+"\xff"))[1:], `list "a" "0" "a"`},
	{"\x12\x03\x01\x05hello" + packed(2, sized("\x02\x00\x81a\x02\x07\x01\xff")) + "\x01\xc0\x07", `list "hello" "a" "7" "7"`},

	{packed(typeHashZipmap, "\x02\x03foo\x03\x00bar\x05hello\x05\x00world\xff"), `hash "foo" "bar" "hello" "world"`},
	{packed(typeHashZipmap, "\xfe\x01a\x02\x03bcxyz\x01d\xfe\x2c\x01\x00\x00\x00"+strings.Repeat("e", 300)+"\xff"),
		`hash "a" "bc" "d" "eeeeeeeeee"...(300)`},
}

var bad = []string{
	"", "\x00", "\x00\x05abc", "\x00\xc0", "\x00\xc1a", "\x00\xc2abc", "\x00\xc4a", "\x00\x82a", "\x00\x80ab", "\x00\x81ab",
	"\x00\xc3", "\x00\xc3\x02\x05ab", "\x00\xc3\x03\x04\x01ab", "\x00\xc3\x03\x03\x20\x00\x00", "\x00\xc3\x02\x00\x00a",
	"\x00\xc3\xc0\x05ab", "\x00\xc3\x04\x08\x00a\xe0\xff", "\x00\xc3\x02\x81\x00\x00\x00\x00\x00\x0f\xff\xff\x00a",

	"\x02", "\x02\x00", "\x02\xc0\x01\x01a", "\x02\x02\x01a", "\x02\x02\x01a\x01a", "\x02\x02\x017\xc0\x07", // a member twice
	"\x04\x00", "\x04\x01\x01a", "\x04\x02\x01a\x01b\x01a\x01c", "\x04\x81\x80\x00\x00\x00\x00\x00\x00\x01\x01a\x01b",

	"\x01", "\x01\x00", "\x01\x02\x01a", "\x0e\x00", "\x0e\x01", "\x12\x00", "\x12\x01", "\x12\x01\x01", "\x12\x01\x03\x01a", "\x12\x01\xc0\x01\x01a",
	"\x0e\x01" + packed(0, sized("\x0a\x00\x00\x00\x00\x00\xff"))[1:], // only empty nodes
	"\x12\x01" + packed(2, sized("\x00\x00\xff")),
	"\x12\x02\x01\x01a" + packed(2, sized("\x02\x00\x07\x01\xff")), // a wrong count in the second node

	"\x03", "\x03\x00", "\x03\x01\x01a", "\x03\x01\x01a\xfd", "\x03\x01\x01a\x01x", "\x03\x01\x01a\x00", "\x03\x02\x01a\x011\x01a\x012",
	"\x05\x00", "\x05\x01\x01a\x00", "\x05\x01\x01a\x00\x00\x00\x00\x00\x00\xf8\x7f", // no number
	packed(typeSortedPack, sized("\x01\x00\x81a\x02\xff")),                        // no score
	packed(typeSortedPack, sized("\x02\x00\x81a\x02\x81b\x02\xff")),               // a score that is not a number
	packed(typeSortedPack, sized("\x04\x00\x07\x01\x07\x01\x07\x01\x08\x01\xff")), // a member twice

	packed(typeSetIntset, ""),
	packed(typeSetIntset, "\x02\x00\x00\x00\x00\x00\x00\x00"),
	packed(typeSetIntset, "\x01\x00\x00\x00\x01\x00\x00\x00\x07"),
	packed(typeSetIntset, "\x02\x00\x00\x00\x02\x00\x00\x00\x07\x00"),
	packed(typeSetIntset, "\x02\x00\x00\x00\x02\x00\x00\x00\x07\x00\x07\x00"),

	packed(typeSetListpack, sized("\x00\x00\xff")),
	packed(typeSetListpack, "\x08\x00\x00\x00\x01\x00\x07\x01\xff"),      // a wrong size
	packed(typeSetListpack, sized("\x02\x00\x07\x01\xff")),               // a wrong count
	packed(typeSetListpack, sized("\x01\x00\x07\x01")),                   // no terminator
	packed(typeSetListpack, sized("\x01\x00\x07\x01\xff\x07\x01\xff")),   // a terminator too early
	packed(typeSetListpack, sized("\x01\x00\xf5\x01\xff")),               // no such entry
	packed(typeSetListpack, sized("\x02\x00\x07\x01\x817\x02\xff")),      // a member twice
	packed(typeHashListpack, sized("\x01\x00\x07\x01\xff")),              // no value
	packed(typeHashListpack, sized("\x01\x00\xf0\xff\xff\xff\xffa\xff")), // a long string

	packed(typeHashZiplist, sized("\x0a\x00\x00\x00\x00\x00\xff")),
	packed(typeHashZiplist, sized("\x0c\x00\x00\x00\x02\x00\x00\xf1\x02\xc1\xff")),                 // no such entry
	packed(typeHashZiplist, sized("\x10\x00\x00\x00\x04\x00\x00\xf1\x02\xf1\x02\xf1\x02\xf1\xff")), // a field twice

	packed(typeHashZipmap, "\x00\xff"), packed(typeHashZipmap, "\x02\x01a\x01\x00b\xff"),
	packed(typeHashZipmap, "\x01\x01a\xff\xff"), packed(typeHashZipmap, "\x02\x01a\x01\x00b\x01a\x01\x00b\xff"),
}

func TestParse(t *testing.T) {
	for _, c := range good {
		if v, err := Parse(seal(c.body), limit); err != nil || text(v) != c.want {
			t.Errorf("%q: %s, %v", c.body, text(v), err)
		}
	}
	for _, body := range bad {
		if v, err := Parse(seal(body), limit); !errors.Is(err, ErrFormat) {
			t.Errorf("%q: %s, %v", body, text(v), err)
		}
	}
}

// Servers agree on what the older types mean, whatever the version. A hash that had fields that
// expire, as Redis 8 writes it, is a hash like others when they are gone.
func TestVersions(t *testing.T) {
	timed := func(expiry string) string {
		return "\x19" + strings.Repeat("\x00", 8) + packed(0, sized("\x03\x00\x81a\x02\x81b\x02"+expiry+"\xff"))[1:]
	}
	const expires, not = `hash "a" "b" expiries [7]`, ", which cannot be restored here"
	const zeros = "\x00\x00\x00\x00\x00\x00\x00"
	for _, c := range []struct {
		version    uint16
		body, want string
	}{
		{1, "\x00\x05hello", `string "hello"`},
		{12, "\x00\x05hello", `string "hello"`},
		{80, "\x00\x05hello", `string "hello"`},
		{12, timed("\x00\x01"), `hash "a" "b"`},
		{12, timed("\x07\x01"), expires},
		{12, timed(""), "bad data format"},
		{80, timed("\x00\x01"), "the payload holds a value of the unknown type 25" + not},
		{12, timed("\x81x\x02"), "bad data format"},
		{12, "\x16\x01\x07\x01a\x01b", expires},
		{12, "\x17" + timed("\x07\x01")[9:], expires},
		{12, "\x18\x05" + zeros + "\x01\x03\x01a\x01b", expires},
		{80, "\x16\x01\x01a\x01b\x07" + zeros, expires},
		{80, "\x16\x01\x01a\x01b" + strings.Repeat("\xff", 8), `hash "a" "b"`},
		{80, "\x16\x01\x01a\x01b" + zeros + "\x01", fmt.Sprintf(`hash "a" "b" expiries [%d]`, MaxFieldExpiry)},
		{80, "\x16\x01\x01a\x01b" + zeros + "\x80", "bad data format"},
		{12, "\x16", "bad data format"}, {12, "\x17", "bad data format"}, {12, "\x18", "bad data format"}, {80, "\x16", "bad data format"},
		{14, "\x1c", "the payload holds an array" + not},
		{80, "\x1a", "the payload holds a value of the unknown type 26" + not},
		{13, "\xf3", "the payload holds a key with data of a Redis module" + not},
		{81, "\x17", "the payload holds a path hash of Valkey" + not},
		{9, "\x40", "the payload holds a cron job of KeyDB" + not},
		{9, "\x00\x01v\xfa\x0bmvcc-tstamp\xc0\x01", `string "v"`}, // KeyDB adds a field
		{80, "\x17", "the payload holds a value of the unknown type 23" + not},
	} {
		v, err := Parse(sealAs(c.version, c.body), limit)
		got := text(v)
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("version %d, %q: %s", c.version, c.body, got)
		}
	}
}

func TestLimit(t *testing.T) {
	for _, c := range []struct{ body, want string }{
		{"\x00\x80\x7f\xff\xff\xff", "the value has 2147483647 bytes"},
		{"\x00\xc3\x02\x80\x7f\xff\xff\xff\x00a", "the value has 2147483647 bytes"},
		{"\x02\x02\x01a\x80\x7f\xff\xff\xff", "the value has at least 2147483656 bytes"},
		{"\x10\xc3\x02\x80\x7f\xff\xff\xff\x00a", "the value has at least 2147221439 bytes"}, // its encoding is too long
	} {
		if _, err := Parse(seal(c.body), limit); !errors.As(err, new(*SizeError)) || err.Error() != c.want {
			t.Errorf("%q: %v", c.body, err)
		}
	}
	// Small values whose encoding is much longer than their strings.
	for _, body := range []string{
		packed(typeSetIntset, "\x08\x00\x00\x00\x01\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00"),
		packed(typeHashZipmap, "\x01\x00\x01\x04bxxxx\xff"),
	} {
		if _, err := Parse(seal(body), 1+2*overhead); err != nil {
			t.Errorf("%q: %v", body, err)
		}
	}
}

func TestChecksum(t *testing.T) {
	payload := Append(nil, Value{String: []byte("value")})
	for i := range payload {
		b := bytes.Clone(payload)
		b[i] ^= 1
		if _, err := Parse(b, limit); !errors.Is(err, ErrChecksum) {
			t.Errorf("byte %d: %v", i, err)
		}
		if _, err := Parse(payload[:i], limit); !errors.Is(err, ErrChecksum) {
			t.Errorf("%d bytes: %v", i, err)
		}
	}
}

func TestChecksumZeroIsNone(t *testing.T) {
	value, libraries := Append(nil, Value{String: []byte("value")}), AppendLibraries(nil, []string{"code"})
	clear(value[len(value)-8:])
	clear(libraries[len(libraries)-8:])
	if v, err := Parse(value, limit); err != nil || string(v.String) != "value" {
		t.Errorf("%s, %v", text(v), err)
	}
	if texts, err := ParseLibraries(libraries, limit); err != nil || !slices.Equal(texts, []string{"code"}) {
		t.Errorf("%q, %v", texts, err)
	}
}

// FuzzParse parses arbitrary bytes. Any value that it accepts can be encoded again.
func FuzzParse(f *testing.F) {
	for _, c := range good {
		f.Add([]byte(c.body), uint16(10))
	}
	for _, kind := range []byte{typeStream, typeStream2, typeStream3, typeStream4, typeStream5} {
		f.Add([]byte(streamBody(kind)), uint16(10))
	}
	f.Add([]byte("\x19\x00\x00\x00\x00\x00\x00\x00\x00\x0e\x0e\x00\x00\x00\x03\x00\x81a\x02\x81b\x02\x00\x01\xff"), uint16(12))
	for _, body := range bad {
		f.Add([]byte(body), uint16(10))
	}
	f.Fuzz(func(t *testing.T, body []byte, version uint16) {
		v, err := Parse(sealAs(version, string(body)), limit)
		if err != nil {
			return
		}
		if v.Kind == Stream { // the form that is written has no active times
			for _, g := range v.Stream.Groups {
				for i := range g.Consumers {
					g.Consumers[i].Active = g.Consumers[i].Seen
				}
			}
		}
		if again, err := Parse(Append(nil, v), size(v)); size(v) > limit || err != nil || !same(again, v) {
			t.Fatalf("%s, then %s, %v", text(v), text(again), err)
		}
	})
}
