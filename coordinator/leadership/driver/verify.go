package driver

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file verifies epochs (rule 12). A failover waits for all members but the absent one. So if any other member has
// not revoked an epoch, nobody has led or written around that epoch's leases yet.
//
//	peer.KindVerify  epoch, timed 1
//
// A timed verification goes on holding for ReadLease, because the member keeps barriers waiting for so long. That rests
// on clocks, and only nodes with --lease-reads ask for it.

const (
	// ReadLease is for how long a node trusts a timed verification, from when it has asked for it.
	ReadLease = 200 * time.Millisecond
	// readLeaseMargin allows for clocks of different rates. With it, the lease is still over before a silent node is suspected.
	readLeaseMargin = 50 * time.Millisecond
)

// readLeases are the timed verifications that this node has given, by holder.
type readLeases struct {
	mu    sync.Mutex
	given map[string]readLease
}

type readLease struct {
	epoch leadership.Epoch
	until time.Duration // of the replica's uptime
}

// Verify asks a member whether an epoch of this node is still valid. done gets nil if it is, and must not block.
func (n *Node) Verify(member string, epoch leadership.Epoch, timed bool, deadline time.Time, done func(error)) {
	body := append(binary.AppendUvarint(nil, uint64(epoch)), 0)
	if timed {
		body[len(body)-1] = 1
	}
	n.router.Peers().Call(member, peer.Foreground, peer.KindVerify, body, deadline, func(r peer.Reply) {
		if peer.CodeOf(r.Err) == peer.CodeRevoked {
			n.Hear(member, leadership.Stamp{Revoked: epoch})
		}
		done(r.Err)
	})
}

// ServeVerify answers a peer.KindVerify request. It never blocks.
func (n *Node) ServeVerify(from string, body []byte, to route.Answerer) {
	r := codec.Read(body)
	epoch, timed := leadership.Epoch(r.Uint()), r.Byte() != 0
	switch {
	case !r.Done():
		to.Fail(peer.CodeMalformed, "a request to verify an epoch cannot be read")
	case n.IsNewcomer():
		to.Fail(peer.CodeLoading, "this node has only just joined")
	case timed && !n.giveReadLease(from, epoch), n.Epochs().IsRevoked(from, epoch):
		to.Fail(peer.CodeRevoked, "the epoch is revoked")
	default:
		to.Reply(nil)
	}
}

// giveReadLease refuses a revoked epoch under the mutex, so that a barrier sees each lease that it has to wait for.
func (n *Node) giveReadLease(holder string, epoch leadership.Epoch) bool {
	l := &n.readLeases
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.Epochs().IsRevoked(holder, epoch) {
		return false
	}
	lowest, now := epoch, n.replica.Uptime()
	if earlier := l.given[holder]; now < earlier.until && !n.Epochs().IsRevoked(holder, earlier.epoch) {
		lowest = min(epoch, earlier.epoch)
	}
	l.given[holder] = readLease{lowest, now + ReadLease + readLeaseMargin}
	return true
}

// awaitReadLeases waits until those of revoked epochs have run out.
func (n *Node) awaitReadLeases() {
	l, last := &n.readLeases, time.Duration(0)
	l.mu.Lock()
	for holder, lease := range l.given {
		if n.Epochs().IsRevoked(holder, lease.epoch) {
			last = max(last, lease.until)
		}
	}
	l.mu.Unlock()
	time.Sleep(last - n.replica.Uptime())
}
