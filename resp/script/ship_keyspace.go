package script

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
)

// This file lets a shipped script read the keyspace, which is the same at every node. Otherwise one KEYS would bring the
// script back to its client's node, where each of its other calls takes a round trip.

// maxShippedScan is how long one such call may take at the leader. A longer one is made again at the client's node, so
// this bounds the work that is lost.
const maxShippedScan = 250 * time.Millisecond

func readsKeyspace(row *dispatch.Command) bool {
	return row.Name == "keys" || row.Name == "scan" || row.Name == "dbsize" || row.Name == "randomkey"
}

// scanAsGuest runs a shipped script's call that reads the keyspace. Unlike a call on keys, it may last long.
func (r *scriptRun) scanAsGuest(row *dispatch.Command, args [][]byte) (command.Reply, error) {
	outer := r.c.Context
	ctx, cancel := context.WithCancel(outer) // a near deadline would make the scan end each page early
	defer cancel()
	defer time.AfterFunc(min(time.Until(r.mergedUntil), maxShippedScan), cancel).Stop()
	r.c.Context = ctx
	defer func() { r.c.Context = outer }()
	reply, err := r.c.Batch.Execute(row, args)
	if err == nil && (reply.Err() != nil || ctx.Err() != nil) { // the client's node may have more time, or reach other owners
		err = errUnfit
	}
	return reply, err
}

// checkShippedScans fails if the leader of a client's job number i has read another keyspace than this node would have.
func (s *Runner) checkShippedScans(c *dispatch.Caller, t *txn.Txn, j *Job, i int) error {
	isScan := func(n dispatch.CallCount) bool { return readsKeyspace(n.Command) }
	switch {
	case j.shipment == nil || j.shipment.Outcome == nil || !slices.ContainsFunc(j.called.Counts, isScan):
		return nil
	case c.Session.View != topology.PlainView: // it shows only this node's slots
		return t.RerunUnshipped()
	case i > 0: // the writes of the earlier jobs are not stored yet (invariant: read your writes)
		s.unmerged.add(j.name)
		return errUnfit
	}
	return nil
}
