package siblings

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// The methods of [Store] wrap these errors, and those of go-redis. Test for them with [errors.Is].
var (
	// ErrUncertain says that a write may take effect now, later or never, but not twice. Its reply
	// was lost, or too few nodes have confirmed it. A read cannot prove that it has failed.
	ErrUncertain = errors.New("the write may or may not take effect")

	// ErrConflict says that other writers have kept changing the key. Nothing was stored.
	ErrConflict = errors.New("too many concurrent writes")

	// ErrStrictKey says that Update or Delete was called for a strict key. Nothing was stored.
	ErrStrictKey = errors.New("the key is strict: use UpdateExclusive, whose change can return DeleteKey")
)

// uncertainFaults are parts of the replies that can follow a stored write, although their code is ERR.
var uncertainFaults = []string{"data directory failed", "internal error", "could not carry out the command"}

// classifyWriteError wraps the error of a write that was sent at most once.
func classifyWriteError(err error) error {
	switch {
	case redis.HasErrorPrefix(err, "this key is strict"):
		return fmt.Errorf("%w (%w)", ErrStrictKey, err)
	case isRefusal(err), isUnsent(err):
		return err
	}
	return fmt.Errorf("%w: %w", ErrUncertain, err)
}

// isRefusal reports whether the server has answered that it has stored nothing.
func isRefusal(err error) bool {
	reply, ok := errors.AsType[redis.Error](err)
	if !ok || redis.HasErrorPrefix(reply, "UNCERTAIN") {
		return false
	}
	return !slices.ContainsFunc(uncertainFaults, func(fault string) bool { return strings.Contains(reply.Error(), fault) })
}

// isUnsent reports whether the client has failed before it had a connection.
func isUnsent(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op == "dial"
	}
	return errors.Is(err, redis.ErrPoolTimeout) || errors.Is(err, redis.ErrPoolExhausted) || errors.Is(err, redis.ErrClosed)
}

func isNoQuorum(err error) bool { return redis.HasErrorPrefix(err, "NOQUORUM") }
