//go:build !unix

package socket

import "errors"

// Here every connection is treated as if it had no file descriptor.
const supported = false

func countInput(uintptr) bool { return false }

func read(uintptr, []byte, bool) (int, bool, error) { return 0, false, errors.ErrUnsupported }

func write(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func shutDown(uintptr) {}

func peek(uintptr) (hasInput, hungUp bool) { return false, false }
