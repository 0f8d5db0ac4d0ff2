package aof

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"

	"github.com/dynaring/dynaring/resp/decode"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

const readBuffer = 64 << 10

// ErrCutTail reports that the last file ends within a command or transaction, as after a crash.
// All before that was returned. Redis loads such files too, by default.
var ErrCutTail = errors.New("the end of the file is cut off")

// Entry is a record of a snapshot, or commands.
type Entry struct {
	Record *rdbfile.Record // valid until the next call of Next; nil for commands

	DB       int
	Commands [][][]byte // without SELECT, MULTI and EXEC; the caller may keep them
	Atomic   bool       // they are of one transaction, which has an Entry for each database
}

// file is an open file, with the size that it had then: a running server may append to it.
type file struct {
	*os.File
	size int64
}

// Reader reads the files of an append-only directory in order, or one such file.
type Reader struct {
	options rdbfile.Options
	files   []file
	current int   // an index in files
	before  int64 // the size of the earlier files
	err     error

	snapshot *rdbfile.Reader // while the current file's snapshot is being read
	commands commandReader
	queued   []Entry
}

// Open opens a directory with a manifest, a manifest, or an append-only file. It opens all files
// at once, so that a missing one fails early, and a server's rewrite cannot remove one.
func Open(path string, o rdbfile.Options) (*Reader, error) {
	paths, err := listFiles(path)
	if err != nil {
		return nil, err
	}
	r := &Reader{options: o}
	for _, path := range paths {
		if err := r.addFile(path); err != nil {
			return nil, errors.Join(err, r.Close())
		}
	}
	if err := r.beginFile(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Reader) addFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r.files = append(r.files, file{f, info.Size()})
	return nil
}

// Close closes the files.
func (r *Reader) Close() (err error) {
	for _, f := range r.files {
		err = errors.Join(err, f.Close())
	}
	return err
}

// Size returns the size of all files together.
func (r *Reader) Size() (size int64) {
	for _, f := range r.files {
		size += f.size
	}
	return size
}

// Offset returns how much of Size has been read.
func (r *Reader) Offset() int64 {
	if r.snapshot != nil {
		return r.before + r.snapshot.Offset()
	}
	return r.before + r.commands.Offset
}

func (r *Reader) beginFile() (err error) {
	f := r.files[r.current]
	in := bufio.NewReaderSize(io.LimitReader(f, f.size), readBuffer)
	r.commands = commandReader{size: f.size, Reader: decode.Reader{
		In: in, MaxString: cmp.Or(r.options.MaxString, rdbfile.DefaultMaxString),
		Stored: func() int64 { return f.size - r.commands.Offset },
	}}
	// An error of Peek comes again with the next read.
	if head, _ := in.Peek(sniffSize); isSnapshot(head) || filepath.Ext(f.Name()) == ".rdb" {
		r.snapshot, err = rdbfile.NewEmbeddedReader(in, r.options)
	}
	return r.withName(err)
}

// withName adds the current file's name to an error. It returns nil for nil.
func (r *Reader) withName(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", r.files[r.current].Name(), err)
}

// Next returns the next entry, or io.EOF. Every error is final, and names the file and the place.
func (r *Reader) Next() (Entry, error) {
	for len(r.queued) == 0 && r.err == nil {
		if r.snapshot != nil {
			r.err = r.readRecord()
		} else {
			r.err = r.readCommands()
		}
	}
	if r.err != nil {
		return Entry{}, r.err
	}
	e := r.queued[0]
	r.queued = r.queued[1:]
	return e, nil
}

// Pieces decodes the value of the current Record, as [rdbfile.Reader.Pieces] does.
func (r *Reader) Pieces() iter.Seq2[rdb.Value, error] { return r.snapshot.Pieces() }

func (r *Reader) readRecord() error {
	rec, err := r.snapshot.Next()
	switch {
	case err == io.EOF:
		r.commands.Offset, r.snapshot = r.snapshot.Offset(), nil
	case err != nil:
		return r.withName(err)
	default:
		r.queued = []Entry{{Record: rec, DB: rec.DB}}
	}
	return nil
}

func (r *Reader) readCommands() (err error) {
	begin, isLast := r.commands.Offset, r.current == len(r.files)-1
	r.queued, err = r.commands.readUnit()
	switch {
	case err == nil, err == io.EOF && isLast:
		return err
	case err == io.EOF:
		r.before, r.current = r.before+r.commands.size, r.current+1
		return r.beginFile()
	case err == io.ErrUnexpectedEOF:
		err = r.cutError(begin, "an incomplete command")
	case err == errNoExec:
		err = r.cutError(begin, err.Error())
	}
	return r.withName(fmt.Errorf("at byte %d: %w", begin, err))
}

// cutError describes the end of the current file. A crash explains only a cut in the last one.
func (r *Reader) cutError(begin int64, what string) error {
	cause := ErrCutTail
	if r.current < len(r.files)-1 {
		cause = rdbfile.ErrTruncated
	}
	return fmt.Errorf("%w: its last %d bytes are %s", cause, r.commands.size-begin, what)
}
