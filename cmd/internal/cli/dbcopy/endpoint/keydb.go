package endpoint

import (
	"context"
	"fmt"
)

// roleActive is the role of a KeyDB server that takes writes, and also replicates from one or more
// masters, which usually replicate from it in turn.
const roleActive = "active-replica"

func (s Server) isActive() bool { return s.Info["role"] == roleActive }

// masterField returns the name of a field of INFO about a replica's i-th master.
func masterField(i int, name string) string {
	if i == 0 {
		return "master_" + name
	}
	return fmt.Sprintf("master_%d_%s", i, name)
}

// offsetField returns the field that says how far a replica has applied the stream of its i-th master.
func offsetField(i int) string {
	if i == 0 {
		return "slave_repl_offset"
	}
	return masterField(i, "repl_offset")
}

func (i Info) countMasters() (n int) {
	for i[masterField(n, "host")] != "" {
		n++
	}
	return n
}

// traceActive is [Upstream.Trace] for an active replica. Its masters have histories of their own.
func (u *Upstream) traceActive(ctx context.Context, s Server) (Chain, error) {
	chain := Chain{s}
	for i := range s.Info.countMasters() {
		master, err := u.askMaster(ctx, chain, s, i)
		if err != nil {
			return nil, err
		}
		chain = append(chain, master)
	}
	return chain, nil
}
