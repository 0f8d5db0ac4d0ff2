package version

import "errors"

// Errors of client writes and of decoding. They are wrapped with the details.
var (
	// ErrTooManySiblings means that the write would leave more siblings than allowed.
	ErrTooManySiblings = errors.New("too many siblings: read them with DGET and write the merged value with its context")
	// ErrNotInteger means that the value is not a 64-bit signed decimal integer.
	ErrNotInteger = errors.New("value is not an integer or out of range")
	// ErrOverflow means that the increment would leave the range of 64 bits.
	ErrOverflow = errors.New("increment or decrement would overflow")
	// ErrBadContext means that a context token is damaged, or belongs to another key.
	ErrBadContext = errors.New("bad context")
	// ErrNotMergeable means that a cell has come without its fields or its value, where they were due.
	ErrNotMergeable = errors.New("the cell is neither whole nor a delta")
	// ErrCorrupt means that bytes are not a valid encoding.
	ErrCorrupt = errors.New("corrupt encoding")
)
