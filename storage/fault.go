package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/dynaring/dynaring/storage/cleanstop"
	"github.com/dynaring/dynaring/storage/inventory"
)

// fault is the first fatal error of a store. It is sticky: never cleared or replaced.
//
// Once it is set nothing is read, written or acknowledged any more, and guardFS lets nothing
// more reach the disk. The disk stays as a power cut at that moment would have left it, and the
// next Open can recover from that.
type fault struct {
	dir      string
	logger   *slog.Logger
	files    *inventory.Inventory
	onFatal  func(error) // may be nil
	first    atomic.Pointer[error]
	opened   atomic.Bool // Open has returned the store: from now on onFatal is called
	notified atomic.Bool
}

// err returns the sticky error, nil while all is well.
func (f *fault) err() error {
	if e := f.first.Load(); e != nil {
		return *e
	}
	return nil
}

// set makes cause the sticky error if it is the first, and returns the sticky
// error.
func (f *fault) set(what string, cause error) error {
	if err := f.err(); err != nil {
		return err
	}
	if inventory.IsAbsent(cause) { // Pebble may miss a file before the next check does
		cause = cmp.Or(verifyInventory(f.files), cause)
	}
	cause = asDamage(cause)
	err := fmt.Errorf("%w: %s: %s: %w; %s", ErrFailed, f.dir, what, cause, advice(cause))
	if errors.Is(cause, ErrGone) {
		err = &goneError{f.dir, cause}
	}
	if f.first.CompareAndSwap(nil, &err) {
		f.logger.Error("the data directory failed", "dir", f.dir, "during", what, "error", cause)
	}
	f.notifyOnce()
	return f.err()
}

// notifyOnce calls onFatal with the fault, once, on a goroutine of its own: the caller may be
// Pebble holding its locks, and onFatal may close the store. Errors inside Open are returned by
// Open instead.
func (f *fault) notifyOnce() {
	if f.onFatal != nil && f.opened.Load() && f.err() != nil && f.notified.CompareAndSwap(false, true) {
		go f.onFatal(f.err())
	}
}

// pebbleLogger is Pebble's logger.
//
// Pebble calls Fatalf when it cannot go on (a MANIFEST it cannot write, a state it knows to be
// impossible) and expects the process to end there. Three reactions would be wrong here:
// os.Exit ends the node without an explanation or an orderly stop; runtime.Goexit and blocking
// leave Pebble's locks held, so the stop would hang; a panic ends the process with a stack
// instead of a sentence. So Fatalf sets the fault, which freezes the disk, and returns. Every
// caller then gets the error that Pebble meant to end with, nothing that Pebble writes
// afterwards reaches the disk, and Options.OnFatal stops the node. Errors of writes and syncs
// do not even get here: guardFS handles them.
type pebbleLogger struct{ fault *fault }

func (l pebbleLogger) Infof(format string, args ...any) {
	if !l.fault.logger.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	l.fault.logger.Debug(fmt.Sprintf(format, args...), "from", "pebble")
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.fault.logger.Error(fmt.Sprintf(format, args...), "from", "pebble")
}

func (l pebbleLogger) Fatalf(format string, args ...any) {
	e := &fatalError{text: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			e.cause = err
		}
	}
	l.fault.set("pebble cannot go on", e)
}

// fatalError is the text that Pebble passed to Fatalf, and the error among its arguments.
type fatalError struct {
	text  string
	cause error // may be nil
}

func (e *fatalError) Error() string { return e.text }
func (e *fatalError) Unwrap() error { return e.cause }

// isVital reports whether the store loses data, or does not open, without the file of this name.
func isVital(name string) bool {
	return name == formatFile || holdsRows(name) || cleanstop.Covers(name)
}

// holdsRows reports whether the file of this name is a table or a blob file.
func holdsRows(name string) bool {
	return strings.HasSuffix(name, tableSuffix) || strings.HasSuffix(name, blobSuffix)
}

// verifyInventory returns an error that wraps ErrGone if a vital file is missing or was replaced.
func verifyInventory(files *inventory.Inventory) error {
	if err := files.Verify(); err != nil {
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	return nil
}
