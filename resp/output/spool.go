package output

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// spoolMemory is how many bytes a spool keeps in memory before it moves them to its file.
const spoolMemory = 1 << 20

// TempFile is scratch space on disk, which is given back when it is closed.
type TempFile interface {
	io.WriteCloser
	io.ReaderAt
}

// Spool is a [command.Spool]: an array or set whose length is known only at the end. RESP sends
// the length first, so the elements wait in a temporary file. If no file can be written, as on
// a full disk, they wait in memory, up to MaxMemory. As a [proto.Spool] it keeps the bytes of a long
// command in the same way.
type Spool struct {
	opts     SpoolOptions
	isSet    bool // else the reply is an array
	protocol int
	n        int
	file     TempFile
	inFile   int64  // bytes
	tail     []byte // what follows the bytes in the file
	noFile   error  // why nothing more goes to the file
}

// SpoolOptions configure a Spool.
type SpoolOptions struct {
	TempFile  func() (TempFile, error)
	MaxMemory int // bytes that may wait in memory if no file can be written
	Log       *slog.Logger
}

// NewSpool returns an empty array, or an empty set. The caller has to close it.
func NewSpool(opts SpoolOptions, isSet bool, protocol int) *Spool {
	return &Spool{opts: opts, isSet: isSet, protocol: protocol}
}

// Add implements [command.Spool].
func (p *Spool) Add(part command.Reply) error {
	p.tail = part.Append(p.tail, p.protocol)
	p.n++
	p.spillIfFull()
	if p.noFile != nil && len(p.tail) > p.opts.MaxMemory {
		p.opts.Log.Warn("cannot spool a large reply to a temporary file", "err", p.noFile)
		return command.Fault(fmt.Sprintf("ERR the reply is larger than the limit of %d bytes, and the node cannot write it to its disk: scan instead", p.opts.MaxMemory))
	}
	return nil
}

// Flush implements [command.Spool].
func (p *Spool) Flush() {
	if p.noFile == nil && len(p.tail) > command.ChunkSize {
		p.noFile = p.spill()
	}
	p.tail = bytes.Clone(p.tail)
}

// Append implements [proto.Spool].
func (p *Spool) Append(raw []byte) {
	p.tail = append(p.tail, raw...)
	p.spillIfFull()
}

// ReadAll implements [proto.Spool].
func (p *Spool) ReadAll() ([]byte, error) {
	if p.inFile == 0 {
		return p.tail, nil
	}
	all := make([]byte, p.inFile, int(p.inFile)+len(p.tail))
	if n, err := p.file.ReadAt(all, 0); n < len(all) {
		p.opts.Log.Warn("cannot read a long command from its temporary file", "err", err)
		return nil, err
	}
	return append(all, p.tail...), nil
}

func (p *Spool) spillIfFull() {
	if len(p.tail) >= spoolMemory && p.noFile == nil {
		p.noFile = p.spill()
	}
}

func (p *Spool) spill() error {
	if p.file == nil {
		file, err := p.opts.TempFile()
		if err != nil {
			return err
		}
		p.file = file
	}
	if _, err := p.file.Write(p.tail); err != nil {
		return err
	}
	p.inFile += int64(len(p.tail))
	p.tail = p.tail[:0]
	return nil
}

// WriteTo implements [command.Chunked].
func (p *Spool) WriteTo(w io.Writer) (written int64, err error) {
	write := func(chunk []byte) {
		if err == nil {
			var n int
			n, err = w.Write(chunk)
			written += int64(n)
		}
	}
	header := proto.AppendArray(nil, p.n)
	if p.isSet {
		header = proto.AppendSet(nil, p.n, p.protocol)
	}
	if write(header); err == nil && p.inFile > 0 {
		var n int64
		n, err = io.CopyBuffer(w, io.NewSectionReader(p.file, 0, p.inFile), make([]byte, command.ChunkSize))
		if written += n; err == nil && n < p.inFile {
			err = io.ErrUnexpectedEOF
		}
	}
	for chunk := range slices.Chunk(p.tail, command.ChunkSize) {
		write(chunk)
	}
	return written, err
}

// Close implements [command.Chunked].
func (p *Spool) Close() error {
	file := p.file
	if p.file = nil; file == nil {
		return nil
	}
	return file.Close()
}
