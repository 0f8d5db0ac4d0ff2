package keys

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
)

// CheckServers returns [ErrOutdated] if, since the Reader was opened, a server's keys may have
// changed without any command: by a restart, a failover, a full resync or a move of hash slots. A
// client reconnects silently, so no other call need fail.
func (r *Reader) CheckServers(ctx context.Context) error {
	now, err := r.describeServers(ctx)
	if err == nil && !slices.Equal(now, r.servers) {
		return fmt.Errorf("%w: %s has had a restart, a failover, a full resync or a move of hash slots", ErrOutdated, r.Endpoint)
	}
	return err
}

func (r *Reader) describeServers(ctx context.Context) (facts []string, err error) {
	var sections []string
	if r.Endpoint.Product == endpoint.Dynaring {
		sections = []string{"server"} // the others cost it a count of its keys
	}
	for i, master := range r.conn.Masters {
		text, err := master.Info(ctx, sections...).Result()
		if err != nil {
			return nil, err
		}
		chain, err := r.upstream.Trace(ctx, endpoint.Server{Target: r.conn.Shards[i].Target, Info: endpoint.ParseInfo(text)})
		if err != nil {
			return nil, err
		}
		if err := r.checkReach(chain[0].Info.UsedDatabases()); err != nil {
			return nil, err
		}
		r.replica = r.replica || len(chain) > 1
		facts = append(facts, describeChain(chain)...)
		if r.side == sourceSide && r.Endpoint.Cluster && r.Endpoint.Product != endpoint.Dynaring {
			// Keys leave for another master before their slot does, and a SCAN of both may miss them.
			if text, err = master.Info(ctx, "commandstats").Result(); err != nil {
				return nil, err
			}
			facts = append(facts, endpoint.ParseInfo(text)["cmdstat_restore-asking"])
		}
	}
	shards, err := r.Endpoint.Shards(ctx)
	for _, shard := range shards {
		facts = append(facts, shard.Addr(), shard.Slots)
	}
	return facts, err
}

// describeChain returns what changes when the first server loads another set of keys. Each
// promotion sets master_replid2. A full resync leaves no sure trace in the replica, but its master
// counts it, along with those of its other replicas.
func describeChain(chain endpoint.Chain) (facts []string) {
	for i, s := range chain {
		facts = append(facts, s.Addr(), cmp.Or(s.Info["run_id"], s.Info["process_id"]), s.Info["master_replid2"])
		if i > 0 {
			facts = append(facts, s.Info["sync_full"])
		}
	}
	return facts
}

// checkReach fails if the source has keys in a chosen database that the Reader would take for empty.
func (r *Reader) checkReach(used []int) error {
	for _, db := range used {
		if r.side == sourceSide && r.chosen.Include(db) && !r.has(db) {
			return fmt.Errorf("database %d has keys, but SELECT does not reach it: allow the user to select it, "+
				"or choose the others with --db", db)
		}
	}
	return nil
}

// AwaitMasters returns when each server that is a replica has all that its master had at the call.
func (r *Reader) AwaitMasters(ctx context.Context) error {
	if !r.replica {
		return nil
	}
	for i, master := range r.conn.Masters {
		if err := r.upstream.AwaitMaster(ctx, r.conn.Shards[i].Target, master); err != nil {
			return err
		}
	}
	return nil
}
