package admin

import (
	"context"
	"fmt"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// How many keys or commands the lists of a [Workload] have.
const (
	defaultWorkloadEntries = 20
	MaxWorkloadEntries     = 128
)

// Workload reports what clients do to the whole cluster. Its lists have up to count entries, and
// only keys that the user may read.
type Workload interface {
	Traffic(context.Context) (any, error)
	HotKeys(ctx context.Context, user *acl.User, count int) (any, error)
	BigKeys(ctx context.Context, user *acl.User, count int) (any, error)
	SlowLog(ctx context.Context, user *acl.User, count int) (any, error)
}

// countTraffic returns the handler of DCLUSTER TRAFFIC.
func countTraffic(w Workload) dispatch.Handler {
	return func(c *dispatch.Caller, _ [][]byte) any { return replyOrError(w.Traffic(c.Context)) }
}

// listWorkload returns the handler of a subcommand that takes an optional count, and lists entries.
func listWorkload(w Workload, list func(Workload, context.Context, *acl.User, int) (any, error)) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any {
		count, err := dispatch.OptionalNumber(args, defaultWorkloadEntries)
		if err != nil {
			return err
		}
		if count < 1 || count > MaxWorkloadEntries {
			return fault(fmt.Sprintf("ERR count must be between 1 and %d", MaxWorkloadEntries))
		}
		return replyOrError(list(w, c.Context, c.Session.User, int(count)))
	}
}
