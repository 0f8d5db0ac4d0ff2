package decode

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

const testBuffer = 32

func newReader(input io.Reader) *Reader { return &Reader{In: bufio.NewReaderSize(input, testBuffer)} }

// methods are the ways to read, with results that can be kept and compared.
var methods = map[string]func(*Reader) (any, error){
	"line":    func(r *Reader) (any, error) { line, err := r.Line(); return string(line), err },
	"status":  func(r *Reader) (any, error) { return r.Status() },
	"reply":   func(r *Reader) (any, error) { return r.Reply(2) },
	"command": func(r *Reader) (any, error) { return r.Command() },
}

var long = strings.Repeat("0123456789", testBuffer)

var wellFormed = []struct {
	method, input string
	want          any
}{
	{"line", "-ERR no\r\n", "-ERR no"},
	{"line", "\r\n", ""},
	{"status", "\n\r\n+CONTINUE\r\n", "+CONTINUE"},
	{"status", "$EOF:abc\n", "$EOF:abc"},
	{"reply", "*6\r\n+OK\r\n:-1\r\n$3\r\na\r\n\r\n$-1\r\n*-1\r\n*1\r\n-ERR no\r\n",
		[]any{"OK", int64(-1), "a\r\n", nil, nil, []any{ReplyError("ERR no")}}},
	{"reply", "*0\r\n", []any{}},
	{"reply", "_\r\n", nil},
	{"reply", "$320\r\n" + long + "\r\n", long},
	{"command", "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$320\r\n" + long + "\r\n", [][]byte{[]byte("SET"), {}, []byte(long)}},
}

func TestWellFormedInputIsReadExactly(t *testing.T) {
	t.Parallel()
	for _, c := range wellFormed {
		r := newReader(strings.NewReader(c.input + "next"))
		got, err := methods[c.method](r)
		rest, _ := io.ReadAll(r.In)
		if err != nil || !reflect.DeepEqual(got, c.want) || r.Offset != int64(len(c.input)) || string(rest) != "next" {
			t.Errorf("%s of %q: %#v, %v, at %d, before %q", c.method, c.input, got, err, r.Offset, rest)
		}
	}
}

func TestEveryCutIsReported(t *testing.T) {
	t.Parallel()
	for _, c := range wellFormed {
		for cut := range len(c.input) {
			want := io.ErrUnexpectedEOF
			if cut == 0 || c.method == "status" {
				want = io.EOF
			}
			if _, err := methods[c.method](newReader(strings.NewReader(c.input[:cut]))); err != want {
				t.Errorf("%s of %q: %v, want %v", c.method, c.input[:cut], err, want)
			}
			broken := io.MultiReader(strings.NewReader(c.input[:cut]), iotest.ErrReader(io.ErrClosedPipe))
			if _, err := methods[c.method](newReader(broken)); err != io.ErrClosedPipe {
				t.Errorf("%s of %q, from an input that fails: %v", c.method, c.input[:cut], err)
			}
		}
	}
}

func TestReadingGoesOnAfterAnErrorReply(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"status", "reply"} {
		r := newReader(strings.NewReader("-LOADING wait\r\n+OK\r\n"))
		_, err := methods[method](r)
		if failed, _ := err.(ReplyError); failed != "LOADING wait" || failed.Code() != "LOADING" {
			t.Errorf("%s: %#v", method, err)
		}
		if _, err := methods[method](r); err != nil {
			t.Errorf("%s: then %v", method, err)
		}
	}
}

var malformed = []struct {
	method, input, reason string
	offset                int64
}{
	{"line", long, "a line of more than 32 bytes", 0},
	{"line", "\n", "one CRLF", 0},
	{"line", "+OK\n", "one CRLF", 0},
	{"line", "+OK\r\r\n", "one CRLF", 0},
	{"reply", "\r\n", `unexpected reply "\r\n"`, 0},
	{"reply", "%1\r\n", "unexpected reply", 0},
	{"reply", ":x\r\n", "unexpected reply", 0},
	{"reply", "$536870913\r\n", "unexpected reply", 0},
	{"reply", "*1\r\n*1\r\n*0\r\n", "unexpected reply", 8},
	{"reply", "$1\r\nab\r\n", "a string does not have its length of 1 bytes", 4},
	{"command", "\x00\x00", `found "\x00\x00", expected *`, 0},
	{"command", "*1\r\n:1\r\n", "expected $", 4},
	{"command", "*0\r\n", `"*0" is not a valid length`, 0},
	{"command", "*536870913\r\n", "more than the limit", 0},
	{"command", "*1\r\n$-1\r\n", "not a valid length", 4},
	{"command", "*1\r\n$9223372036854775807\r\n", "more than the limit of 536870912", 4},
	{"command", "*1\r\n$1\r\nPING\r\n", "an argument does not have its length of 1 bytes", 8},
}

func TestMalformedInputIsLocated(t *testing.T) {
	t.Parallel()
	for _, c := range malformed {
		_, err := methods[c.method](newReader(strings.NewReader(c.input)))
		got, _ := err.(SyntaxError)
		if !strings.Contains(got.Reason, c.reason) || got.Offset != c.offset || !strings.HasPrefix(c.input[c.offset:], got.Found) {
			t.Errorf("%s of %q: %#v, want %q at %d", c.method, c.input, err, c.reason, c.offset)
		}
	}
}

func TestMaxString(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"reply", "command"} {
		for limit, fits := range map[int]bool{3: false, 4: true} {
			r := newReader(strings.NewReader("*1\r\n$4\r\nPING\r\n"))
			r.MaxString = limit
			if _, err := methods[method](r); (err == nil) != fits {
				t.Errorf("%s with a limit of %d: %v", method, limit, err)
			}
		}
	}
}

// It counts the allocations of the process, and so is not parallel.
func TestMemoryFollowsTheInput(t *testing.T) {
	const slack = 256 << 10
	value := strings.Repeat("v", 1<<20)
	for _, c := range []struct {
		method, input string
		stored        bool
		times         uint64 // the size of the input
	}{
		{"command", "*536870912\r\n$536870912\r\n", false, 0},
		{"reply", "*9223372036854775807\r\n$536870912\r\n", false, 0},
		{"command", "*1\r\n$536870912\r\n" + value, false, 4},
		{"command", "*1\r\n$536870912\r\n" + value, true, 1},
		{"command", "*1\r\n$1048576\r\n" + value + "\r\n", true, 1},
	} {
		input := strings.NewReader(c.input)
		r := newReader(input)
		if c.stored {
			r.Stored = func() int64 { return int64(input.Len()) }
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		methods[c.method](r)
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > c.times*uint64(len(c.input))+slack || r.Offset != int64(len(c.input)) {
			t.Errorf("%s of %.30q, stored: %v: %d bytes allocated, %d read", c.method, c.input, c.stored, got, r.Offset)
		}
	}
}

// Whatever the input, the result does not depend on how it arrives, the offset counts the bytes
// that are gone, and a command is read again from its encoding.
func FuzzReader(f *testing.F) {
	for _, c := range wellFormed {
		f.Add(c.input + c.input)
	}
	for _, c := range malformed {
		f.Add(c.input)
	}
	f.Fuzz(func(t *testing.T, input string) {
		for method, read := range methods {
			source := strings.NewReader(input)
			whole, slow := newReader(source), newReader(iotest.OneByteReader(strings.NewReader(input)))
			for more := true; more; {
				got, err := read(whole)
				if again, errAgain := read(slow); !reflect.DeepEqual(got, again) || err != errAgain {
					t.Fatalf("%s: %#v, %v at once, but %#v, %v byte by byte", method, got, err, again, errAgain)
				}
				if gone := len(input) - source.Len() - whole.In.Buffered(); whole.Offset != int64(gone) {
					t.Fatalf("%s: offset %d after %d bytes", method, whole.Offset, gone)
				}
				if args, ok := got.([][]byte); ok && err == nil {
					again, err := newReader(bytes.NewReader(proto.AppendCommand(nil, args...))).Command()
					if err != nil || !reflect.DeepEqual(args, again) {
						t.Fatalf("%q is read again as %q, %v", args, again, err)
					}
				}
				_, failed := errors.AsType[ReplyError](err)
				more = err == nil || failed
			}
		}
	})
}
