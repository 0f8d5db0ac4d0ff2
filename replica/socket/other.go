//go:build !unix

package socket

import "errors"

// Here every connection is treated as if it had no file descriptor.
const supported = false

func receive(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func send(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func peek(uintptr) (hasInput, hungUp bool) { return false, false }
