package coordinator

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file tests the early reply, with which the origin of a write counts its own vote.

func TestWriteThroughAnOwnerTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	withTermsAnd(t, 5, storeFirst, func(r *termRig) {
		for _, c := range [][2]string{{"INCR " + ticket, ":2"}, {"SET " + stub + " v", "+OK"}, {"RPUSH {t}list a b", ":2"}} {
			began := time.Now()
			r.want(c[0], r.do(r.second, c[0]), c[1])
			if took := time.Since(began); took != roundTrip {
				t.Errorf("%s takes %v", c[0], took)
			}
		}
		if got := r.leader.Stats().EarlyReplies; got != 3 {
			t.Errorf("%d early replies", got)
		}
	})
}

// The leader alone is no quorum.
func TestEarlyReplyWaitsForTheOriginsCopy(t *testing.T) {
	t.Parallel()
	withTermsAnd(t, 3, storeFirst, func(r *termRig) {
		r.setFate(func(_, _ string, kind uint8) fate { return fate{loseRequest: kind == peer.KindApply} })
		if got := r.draw(r.second); !strings.Contains(got, "UNCERTAIN") || r.leader.Stats().EarlyReplies != 1 {
			t.Errorf("the client gets %q, after %d early replies", got, r.leader.Stats().EarlyReplies)
		}
	})
}

// Rule 5: the origin stores its copy only after a takeover, whose leader has given out the same number.
func TestEarlyReplyOfARevokedTerm(t *testing.T) {
	t.Parallel()
	withTermsAnd(t, 3, storeFirst, func(r *termRig) {
		r.setFate(func(from, _ string, kind uint8) (f fate) {
			if from == r.leader.name && kind == peer.KindApply {
				return overtaken
			}
			return f
		})
		first := r.begin((*termRig).draw, r.third)
		r.whileAbsent(r.leader, func() { r.want("the second client", r.draw(r.second), ":2") })
		if got := <-first; got == ":2" || r.leader.Stats().EarlyReplies != 1 {
			t.Errorf("the first client gets %q, after %d early replies", got, r.leader.Stats().EarlyReplies)
		}
	})
}

// The origin has an acknowledged write with a later timestamp, which the leader lacks. The SET has to be restamped before its reply.
func TestEarlyReplyOfAShadowedWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		withRig(t, 3, storeFirst, &rig{ahead: map[string]time.Duration{}}, func(base *rig) {
			r := newTermRig(base)
			r.second.replica.ObserveTimestamp(hlc.TimestampAt(time.Now().Add(time.Second).UnixMilli()))
			r.setFate(only(r.leader.name, peer.KindApply, fate{loseRequest: true}))
			if err := r.second.write(put(stub, "old"))[0].Err; err != nil {
				t.Fatal(err)
			}
			r.setFate(nil)
			r.want("the client", r.do(r.second, "SET "+stub+" new"), "+OK")
			if got := text(r.second.holds(stub)); got != "new" || r.leader.Stats().EarlyReplies != 1 {
				t.Errorf("the origin has %q, after %d early replies", got, r.leader.Stats().EarlyReplies)
			}
		})
	})
}
