package budget

import (
	"errors"
	"fmt"
)

// ErrRefused begins every refusal. Clients' programs and other nodes recognise a refusal by it.
var ErrRefused = errors.New("the request needs more memory than --request-memory allows: nothing was stored")

// Refusal is the error of a request that costs more than the Limit.
type Refusal struct {
	Need  int // bytes, as far as the request was counted
	Limit Limit
}

func (r Refusal) Error() string {
	const MiB = 1 << 20
	return fmt.Sprintf("%s. It needs at least %d MiB, and %d MiB are allowed: ask for or send fewer elements at a time; "+
		"run a range removal, RENAME, COPY or MOVE outside MULTI and scripts; or raise --request-memory",
		ErrRefused, (r.Need+MiB-1)/MiB, r.Limit/MiB)
}

// Unwrap returns ErrRefused.
func (r Refusal) Unwrap() error { return ErrRefused }

// IsRefusal reports whether err is or wraps a [Refusal], of this node or another.
func IsRefusal(err error) bool { return errors.Is(err, ErrRefused) }
