package rdbsync

import (
	"crypto/rand"
	"encoding/hex"
	"io"
	"strings"
)

const (
	header  = "$EOF:"
	markLen = 40
	// maxReason bounds the error's text in a trailer.
	maxReason = 2048
)

// trailerStart returns the bytes with which the trailer of a transfer begins.
func trailerStart(mark []byte) []byte {
	return append(append([]byte("\r\n-"), mark[:markLen/2]...), ' ')
}

// Sender frames a file for a client. It writes nothing before the file's first byte, so until
// then the client can be given an error reply instead.
type Sender struct {
	w    io.Writer
	mark []byte // nil: nothing has been written
}

// NewSender returns a sender that writes to a client's connection.
func NewSender(w io.Writer) *Sender { return &Sender{w: w} }

// Write sends the next bytes of the file.
func (s *Sender) Write(p []byte) (int, error) {
	if s.mark == nil {
		random := make([]byte, markLen/2)
		rand.Read(random) // never fails
		s.mark = hex.AppendEncode(nil, random)
		if _, err := io.WriteString(s.w, header+string(s.mark)+"\r\n"); err != nil {
			return 0, err
		}
	}
	return s.w.Write(p)
}

// Started reports whether the client has been sent anything.
func (s *Sender) Started() bool { return s.mark != nil }

// Finish tells the client that the file is complete. The transfer must have started.
func (s *Sender) Finish() error {
	_, err := s.w.Write(s.mark)
	return err
}

// Abort tells the client why the file is not complete. The transfer must have started, and the
// caller must close the connection.
func (s *Sender) Abort(reason string) error {
	reason = strings.NewReplacer("\r", " ", "\n", " ").Replace(reason[:min(len(reason), maxReason)])
	_, err := s.w.Write(append(trailerStart(s.mark), reason+"\r\n"...))
	return err
}
