package psync

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/resp/decode"
)

func encodeCommands(commands ...string) (encoded []byte) {
	for _, c := range commands {
		encoded = redcon.AppendAny(encoded, strings.Fields(c))
	}
	return encoded
}

func streamOf(data []byte) *stream {
	return &stream{Reader: decode.Reader{In: bufio.NewReader(bytes.NewReader(data))}}
}

func TestStreamKeepsTransactionsWhole(t *testing.T) {
	t.Parallel()
	first := encodeCommands("MULTI", "INCR a", "SELECT 3", "INCR b", "EXEC")
	cut := encodeCommands("MULTI", "INCR c")
	s := streamOf(append(first, cut...))
	got, err := s.readTransaction()
	if err != nil || len(got) != 2 || got[0].db != 0 || got[1].db != 3 || s.at != (position{int64(len(first)), 3}) {
		t.Errorf("got %v, %v, at %v", got, err, s.at)
	}
	if got, err := s.readTransaction(); got != nil || err == nil {
		t.Errorf("a transaction without EXEC gives %v, %v", got, err)
	}
}

func TestAMalformedStreamIsFinal(t *testing.T) {
	t.Parallel()
	const want = `the replication stream has "$-1\r\n" at offset 4: try --method scan`
	if _, err := streamOf([]byte("*1\r\n$-1\r\n")).readTransaction(); err == nil || err.Error() != want || endpoint.IsTransient(err) {
		t.Errorf("got %v", err)
	}
}

func FuzzStream(f *testing.F) {
	f.Add(encodeCommands("PING", "SET k v PXAT", "COPY a b DB", "MOVE k", "RESTORE k"))
	f.Add([]byte("*0\r\n"))
	f.Add([]byte("*1\r\n$-1\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		s := streamOf(data)
		for commands, err := s.readTransaction(); err == nil; commands, err = s.readTransaction() {
			for _, c := range commands {
				describeWrite(c, argumentRange(c, 1, 2, 1))
			}
		}
		if s.at.Offset > int64(len(data)) {
			t.Errorf("offset %d in %d bytes", s.at.Offset, len(data))
		}
	})
}

func TestCopyUntilMark(t *testing.T) {
	t.Parallel()
	mark := strings.Repeat("ab", markLength/2)
	file := "REDIS" + mark[:markLength-1] + "!"
	var got bytes.Buffer
	size, err := copyUntilMark(&got, bufio.NewReader(iotest.OneByteReader(strings.NewReader(file+mark))), []byte(mark))
	if err != nil || got.String() != file || size != int64(len(file)) {
		t.Errorf("got %q, %d, %v", got.String(), size, err)
	}
	buffered := bufio.NewReader(strings.NewReader(file + mark))
	buffered.Peek(1) // a small snapshot arrives together with its header
	if _, err := copyUntilMark(io.Discard, buffered, []byte(mark)); err != nil {
		t.Errorf("already buffered: %v", err)
	}
	if _, err := copyUntilMark(io.Discard, bufio.NewReader(strings.NewReader(file)), []byte(mark)); !errors.Is(err, io.EOF) {
		t.Errorf("without the mark: %v", err)
	}
}

func TestCheckHistory(t *testing.T) {
	t.Parallel()
	promoted := endpoint.ParseInfo("master_replid:new\nmaster_replid2:old\nsecond_repl_offset:501\n" +
		"repl_backlog_active:1\nrepl_backlog_first_byte_offset:101\n")
	for _, c := range []struct {
		replID     string
		from, seen int64
		continues  bool
	}{
		{"new", 100, 900, true},
		{"new", 99, 900, false},
		{"old", 400, 500, true},
		{"old", 400, 501, false}, // PSYNC itself would accept this
		{"other", 400, 400, false},
	} {
		if err := checkHistory(promoted, c.replID, c.from, c.seen); (err == nil) != c.continues {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestSpoolFreesWhatIsRead(t *testing.T) {
	t.Parallel()
	s := newSpool(t.TempDir())
	defer s.close()
	for _, piece := range [][]byte{make([]byte, segmentSize), []byte("next")} {
		if _, err := s.Write(piece); err != nil {
			t.Fatal(err)
		}
	}
	r, rest := spoolReader{t.Context(), s}, make([]byte, 4)
	if _, err := io.CopyN(io.Discard, r, segmentSize); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(r, rest); err != nil || string(rest) != "next" || len(s.segments) != 1 {
		t.Errorf("got %q, %v, with %d segments left", rest, err, len(s.segments))
	}
}
