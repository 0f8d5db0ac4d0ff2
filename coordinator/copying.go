package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is how a very large collection is copied, as by RENAME, without errors for other clients.
//
// The copy is a transaction, even in one slot: its leader makes the copy beside the lanes, and all owners stage the
// rows (package replica). That may keep the slots locked for longer than a write may wait at a leader. So the leader
// refuses other writes to these slots with ErrCopying, and their clients' nodes send them again until the lock is gone.

// versionCopying: nodes send a write again that gets ErrCopying.
const versionCopying peer.Version = 4

// maxCopyWait is for how long a write is sent again.
const maxCopyWait = time.Minute

// copiesKey reports whether a call reads all of its key, to make another key of it.
func copiesKey(c *command.Call) bool {
	switch c.Name {
	case "rename", "renamenx", "copy", "move", command.Cell:
		return c.Projection().IsWhole()
	}
	return false
}

// MayBeBulk reports whether a key is a very large collection, or this node cannot tell as it does not own the key.
func (c *Coordinator) MayBeBulk(key wire.Key) bool {
	if !c.Owns(key.Slot) {
		return true
	}
	head, _ := c.replica.Head(key) // what fails here fails again for the command
	return head.IsLarge() && head.Size() >= replica.BulkBytes
}

// copiesBulk reports whether a call may copy a very large collection.
func (p *Pipeline) copiesBulk() bool {
	for i := range p.Calls {
		if c := &p.Calls[i]; c.Err == nil && copiesKey(c) && p.Quorums.MayBeBulk(c.Key) {
			return true
		}
	}
	return false
}

// runPatiently runs a wave, and again those of its calls that get ErrCopying.
func (p *Pipeline) runPatiently(ctx context.Context, wave int32) {
	p.runRouted(ctx, wave)
	for tries := 0; tries < int(maxCopyWait/route.PollInterval) && !p.PassedOn && p.reviveRefused(wave); tries++ {
		time.Sleep(route.PollInterval)
		p.runRouted(ctx, wave)
	}
}

// reviveRefused has those calls of a wave run again that got ErrCopying, and reports whether there are any. A call keeps
// the error if a later call on its key has run: the two would change places.
func (p *Pipeline) reviveRefused(wave int32) (any bool) {
	refused := func(i int) bool {
		return p.spots[i].wave == wave && p.Calls[i+p.Calls[i].More].Failed() == txn.ErrCopying
	}
	first := 0
	for first < len(p.Calls) && !refused(first) {
		first++
	}
	if first == len(p.Calls) {
		return false
	}
	lastRun := map[quorum.KeyID]int{}
	for i := first; i < len(p.Calls); i++ {
		if p.spots[i].wave == wave && !refused(i) {
			lastRun[quorum.KeyIDOf(p.Calls[i].Key)] = i
		}
	}
	for i := first; i < len(p.Calls); i++ {
		if !refused(i) {
			continue
		}
		calls := p.Calls[i : i+1+p.Calls[i].More] // of one command
		if !slices.ContainsFunc(calls, func(c command.Call) bool { return lastRun[quorum.KeyIDOf(c.Key)] > i }) {
			for n := range calls {
				calls[n].Reply, calls[n].Err, p.spots[i+n].done, any = command.Reply{}, nil, false, true
			}
		}
		i += len(calls) - 1
	}
	return any
}
