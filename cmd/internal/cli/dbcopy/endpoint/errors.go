package endpoint

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// transientReplies include that of a replica which is asked for PSYNC before it has reached its master.
var transientReplies = append([]string{"NOMASTERLINK"}, connect.TransientReplies...)

// IsTransient reports whether err is a lost connection, or a reply that is worth a retry. Unlike
// the loader, it takes an unknown error as final, because a copy also fails on what it cannot parse.
func IsTransient(err error) bool {
	if err == nil || connect.IsTLSMismatch(err) {
		return false
	}
	_, network := errors.AsType[*net.OpError](err)
	// The library strips the OpError from a failure during a connection's handshake.
	network = network || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		errors.Is(err, os.ErrDeadlineExceeded)
	// A server without room for a connection says so during the handshake, which hides the reply's type.
	full := strings.Contains(err.Error(), "max number of clients")
	return network || full || IsStale(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, redis.ErrClosed) || errors.Is(err, redis.ErrPoolTimeout) ||
		slices.ContainsFunc(transientReplies, func(prefix string) bool { return redis.HasErrorPrefix(err, prefix) })
}

// IsReply reports whether err is an error reply, rather than a failure of the connection.
func IsReply(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok
}

// IsRefusal reports whether err is an error reply that a retry would get again.
func IsRefusal(err error) bool { return IsReply(err) && !IsTransient(err) }

// IsForbidden reports whether a server will never run a command for this user.
func IsForbidden(err error) bool {
	return connect.IsDenied(err) || redis.HasErrorPrefix(err, "unknown command")
}

// IsNoSuchDatabase reports whether SELECT has failed for another reason than a passing one.
func IsNoSuchDatabase(err error) bool {
	return IsReply(err) && (strings.Contains(err.Error(), "DB index") || strings.Contains(strings.ToLower(err.Error()), "select"))
}
