package budget

import (
	"errors"
	"fmt"
	"strings"
)

// refusalText begins every refusal. Clients' programs and other nodes recognise a refusal by it.
const refusalText = "the request needs more memory than --request-memory allows: nothing was stored"

// Refusal is the error of a request that costs more than the Limit.
type Refusal struct {
	Need  int // bytes, as far as the request was counted
	Limit Limit
}

func (r Refusal) Error() string {
	const MiB = 1 << 20
	return fmt.Sprintf("%s. It needs at least %d MiB, and %d MiB are allowed: ask for or send fewer elements at a time; "+
		"run a range removal, RENAME, COPY or MOVE outside MULTI and scripts; or raise --request-memory",
		refusalText, (r.Need+MiB-1)/MiB, r.Limit/MiB)
}

// IsRefusal reports whether err is or wraps a [Refusal], or is the error reply that any node has made of one.
func IsRefusal(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if IsRefusalText(err.Error()) {
			return true
		}
	}
	return false
}

// IsRefusalText is IsRefusal for the text of an error, or of an error reply without its '-'.
func IsRefusalText(text string) bool {
	return strings.HasPrefix(strings.TrimPrefix(text, "ERR "), refusalText)
}
