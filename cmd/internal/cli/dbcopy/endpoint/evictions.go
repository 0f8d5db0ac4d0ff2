package endpoint

import (
	"context"
	"fmt"
	"sync"

	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

// EvictionWatch tells whether a target has evicted keys while it was loaded: it acknowledges every
// write all the same. A nil watch never finds any.
type EvictionWatch struct {
	target Endpoint
	before map[string]Info
}

// WatchEvictions begins to watch an endpoint; nil if it does not evict.
func (e Endpoint) WatchEvictions(ctx context.Context) *EvictionWatch {
	if !e.Evicts {
		return nil
	}
	return &EvictionWatch{target: e, before: e.infoOfNodes(ctx)}
}

// Problem says that the target has evicted keys since the watch began, or is about to, and what to
// do; "" if it has not. It cannot tell which keys.
func (w *EvictionWatch) Problem(ctx context.Context) string {
	if w == nil {
		return ""
	}
	// Dynaring evicts after it has acknowledged, and counts at another node. So the sizes are read
	// before the counters: a node that is within the bound has had its evictions counted.
	over := false
	for _, info := range w.target.infoOfNodes(ctx) {
		over = over || info.Int("max_data") > 0 && info.Int("used_data") > info.Int("max_data")
	}
	var evicted int64
	for id, info := range w.target.infoOfNodes(ctx) {
		evicted += max(0, info.Int("evicted_keys")-w.before[id].Int("evicted_keys"))
	}
	if evicted == 0 && !over {
		return ""
	}
	limit, what := "maxmemory", "is evicting keys"
	if w.target.Product == Dynaring {
		limit = "max-data"
	}
	if evicted > 0 {
		what = "has evicted " + progress.Count(evicted, "key") + " so far"
	}
	return fmt.Sprintf("the target is full and %s: run CONFIG SET %s 0 there, start over, and set the limit after the move", what, limit)
}

// infoOfNodes returns the INFO of each node that answers, by run ID.
func (e Endpoint) infoOfNodes(ctx context.Context) map[string]Info {
	addrs := distinct(append([]string{e.Addr()}, e.Seeds...))
	infos := make([]Info, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			client := e.At(addr).Client(ReplyTimeout)
			defer client.Close()
			defer context.AfterFunc(ctx, func() { client.Close() })()
			infos[i] = ParseInfo(client.Info(ctx).Val())
		})
	}
	asking.Wait()
	byID := map[string]Info{}
	for _, info := range infos {
		// Behind a tunnel, a member's address may lead to a server of another cluster.
		if info["run_id"] != "" && (e.Product != Dynaring || e.Shares([]string{info["dynaring_cluster"]})) {
			byID[info["run_id"]] = info
		}
	}
	return byID
}
