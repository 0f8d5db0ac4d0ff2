package quorum

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/clustertime"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is an ordered read at an owner that does not lead the slot. Its get asks the leader first, as it would ask any
// peer, and the leader never waits with that answer. The follower replies only with the state that the leader has vouched
// for. Otherwise the command is redirected to the leader (route.RedirectError), and waits there.

// maxSkew is how far the clocks of two nodes can be apart, in ms.
const maxSkew = int64(2 * clustertime.Slack / time.Millisecond)

// redirectTo returns the error that has a leader run a read itself, or has another leader chosen if that one fails.
func (q *Quorums) redirectTo(leader string) error {
	if q.router.Status(leader).IsFailing() {
		leader = ""
	}
	return &route.RedirectError{Node: leader}
}

// orderFor returns what a follower asks its leader. The leader's clock matters only for a string that expires about now.
func (o *orderedRead) orderFor(it *readItem, now int64) wire.Order {
	if it.local != nil && !it.local.IsCollection() && o.q.replica.MayExpireIn(it.Key, it.local, now-maxSkew, now+maxSkew) {
		return wire.WithClock
	}
	return wire.WithAge
}

// redirectUnvouched redirects the reads whose merge would not be the state that the leader has vouched for. Any other replica
// may have a later write, but lack one in between. A get whose leader has not answered also has the reads routed again that
// merely share it: the other owners are still a quorum for those.
func (o *orderedRead) redirectUnvouched() {
	for n := range o.items {
		it := &o.items[n]
		if it.group == nil || it.Leader == "" && !it.group.LacksFirst() {
			continue
		}
		vouched := it.group.FirstAnswer(it.at)
		if vouched == nil || it.Err == nil && (vouched.Age == 0 || it.isLater || it.isOvertaken()) {
			it.Err = o.q.redirectTo(it.Leader)
		}
	}
}

// redirectUnsure redirects the merged reads that only the leader can finish:
//
//   - The local replica lacks fields of a large collection. Once it has merged them, it may have later writes, with gaps.
//   - The key expires about now, or one of its fields may, and one clock has to decide when. A command goes by the later of
//     this node's time and the leader's. So if the leader has sent its time, it only has to run the reads of strings that have
//     expired here, and not there.
func (o *orderedRead) redirectUnsure() {
	if len(o.groups) == 0 {
		return
	}
	now := o.q.replica.Now()
	for n := range o.items {
		it := &o.items[n]
		if it.Leader == "" || it.Err != nil {
			continue
		}
		vouched, from, to := it.group.FirstAnswer(it.at), now-maxSkew, now+maxSkew
		if it.Age, it.Now = vouched.Age, max(now, vouched.Now); it.Cell == nil {
			continue
		}
		if vouched.Now != 0 && expiresAsAWhole(it.Cell) {
			from, to = vouched.Now, now+1
		}
		if it.lacksFields() || o.q.replica.MayExpireIn(it.Key, it.Cell, from, to) {
			it.Err = o.q.redirectTo(it.Leader)
		}
	}
}

// expiresAsAWhole reports whether a cell is a string of which no sibling or increment expires before the key does.
func expiresAsAWhole(c *version.Cell) bool {
	isEarly := func(expiry int64) bool { return expiry != 0 && expiry < c.KeyEnd() }
	return !c.IsCollection() &&
		!slices.ContainsFunc(c.Versions, func(v version.Version) bool { return isEarly(v.Expiry) }) &&
		!slices.ContainsFunc(c.Contributions, func(t version.Contribution) bool { return isEarly(t.Expiry) })
}
