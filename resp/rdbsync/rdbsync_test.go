package rdbsync

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/resp/decode"
)

// fetchFrom returns what Fetch makes of a server's answer to SYNC.
func fetchFrom(answer io.Reader) ([]byte, error) {
	file, err := Fetch(struct {
		io.Reader
		io.Writer
	}{io.MultiReader(strings.NewReader("+OK\r\n+OK\r\n\n"), answer), io.Discard})
	if err != nil {
		return nil, err
	}
	return io.ReadAll(file)
}

func TestOnlyAFinishedTransferEndsWithoutAnError(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		piece := rapid.SliceOfN(rapid.Byte(), 1, 50).Draw(t, "piece")
		file := bytes.Repeat(piece, rapid.IntRange(1, 300).Draw(t, "times"))
		var wire bytes.Buffer
		s := NewSender(&wire)
		s.Write(file)

		var want error
		switch rapid.SampledFrom([]string{"finish", "abort", "cut"}).Draw(t, "end") {
		case "finish":
			s.Finish()
		case "abort":
			s.Abort("NOQUORUM slots\r\n1-5")
			want = decode.ReplyError("NOQUORUM slots  1-5")
		case "cut":
			s.Finish()
			wire.Truncate(rapid.IntRange(0, wire.Len()-1).Draw(t, "at"))
			want = io.ErrUnexpectedEOF
		}
		answer := io.Reader(&wire)
		if rapid.Bool().Draw(t, "byte by byte") {
			answer = iotest.OneByteReader(answer)
		}
		got, err := fetchFrom(answer)
		if !errors.Is(err, want) || want != io.ErrUnexpectedEOF && !bytes.Equal(got, file) {
			t.Fatalf("got %d bytes and %v, want %d bytes and %v", len(got), err, len(file), want)
		}
	})
}

func TestAnErrorReplyIsReturned(t *testing.T) {
	t.Parallel()
	if _, err := fetchFrom(strings.NewReader("-LOADING wait\r\n")); err != decode.ReplyError("LOADING wait") {
		t.Errorf("got %v", err)
	}
}
