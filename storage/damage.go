package storage

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
)

// ErrDamaged: what is stored is not what was written. A *DamagedRowError is about one row; any
// other error is about the data directory's files, none of which can be trusted then.
var ErrDamaged = errors.New("its files are damaged")

// What to do about a store that cannot go on.
const (
	adviceDamaged = "move the directory away and start the node with an empty one, under its name and with --join: the other nodes give it back what they hold"
	adviceGone    = "stop the node with SIGTERM; if the directory was only moved or unmounted, put it back and start the node again, " +
		"else start it with an empty one, under its name and with --join: the other nodes give it back what they hold"
	adviceFull   = "its data are still there: start the node again to read them, and free some space or enlarge the disk for writes"
	adviceFiles  = "its data are still there: allow the node more open files (ulimit -n, LimitNOFILE), and start it again"
	adviceFailed = "its data are still there, unless the disk has lost them: start the node again; if that fails, the machine's log says more about the disk"
)

// damagedError names the file that is damaged. It prints only the first line of Pebble's own
// error: the rest is the stacks of all functions that passed it on.
type damagedError struct {
	file  string // "": unknown
	cause error
}

func (e *damagedError) Error() string {
	text, _, _ := strings.Cut(e.cause.Error(), "\n")
	if e.file != "" {
		text = e.file + ": " + text
	}
	return fmt.Sprintf("%v (%s)", ErrDamaged, text)
}

func (e *damagedError) Is(target error) bool { return target == ErrDamaged }
func (e *damagedError) Unwrap() error        { return e.cause }

// goneError is the fault of a store whose directory is gone. It is ErrFailed and ErrGone.
type goneError struct {
	dir   string
	cause error // wraps ErrGone
}

func (e *goneError) Error() string   { return fmt.Sprintf("%v (%s); %s", e.cause, e.dir, adviceGone) }
func (e *goneError) Unwrap() []error { return []error{ErrFailed, e.cause} }

// asDamage returns err, wrapped in a damagedError if it is one of Pebble's errors for damage.
func asDamage(err error) error {
	if errors.Is(err, ErrDamaged) || !pebble.IsCorruptionError(err) && !errors.Is(err, record.ErrInvalidChunk) {
		return err
	}
	return &damagedError{cause: err}
}

// advice says what to do about a fatal error.
func advice(cause error) string {
	switch {
	case errors.Is(cause, ErrDamaged):
		return adviceDamaged
	case isFull(cause):
		return adviceFull
	case isOutOfFiles(cause):
		return adviceFiles
	}
	return adviceFailed
}
