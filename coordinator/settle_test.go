package coordinator

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/receipt"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file tests forwarded requests whose leader does not answer: rules 10 and 11 of package commitpoint.

// origins are the places of a request's origin, among five nodes.
var origins = map[string]func(*epochRig) *node{
	"the successor":   func(r *epochRig) *node { return r.second },
	"the third owner": func(r *epochRig) *node { return r.third },
	"no owner":        (*epochRig).nonOwner,
}

// A copyFate is that of a leader's copy or hint for some node.
type copyFate func(r *epochRig, to string) fate

func copiesArrive(*epochRig, string) fate  { return fate{} }
func copiesAreLost(*epochRig, string) fate { return fate{loseRequest: true} }
func copiesAreLate(*epochRig, string) fate { return fate{delay: time.Second} }

func oneCopyArrives(r *epochRig, to string) fate {
	return fate{loseRequest: to != r.third.name, loseReply: true}
}

// setCopyFate also loses the leader's answers to forwarded commands.
func (r *epochRig) setCopyFate(copies copyFate) {
	r.setFate(func(from, to string, kind uint8) fate {
		if from == r.leader.name && (kind == peer.KindApply || kind == peer.KindHint) {
			return copies(r, to)
		}
		return fate{loseReply: to == r.leader.name && kind == peer.KindExec}
	})
}

// whileLeaderCrashes returns what a client gets whose leader runs its commands, and crashes before it answers. The leader is
// back afterwards, with whatever it has stored.
func (r *epochRig) whileLeaderCrashes(copies copyFate, client func() string) string {
	r.setCopyFate(copies)
	restart := make(chan func(), 1)
	time.AfterFunc(5*roundTrip, func() { restart <- r.crash(r.leader) })
	reply := client()
	defer (<-restart)()
	r.calm()
	return reply
}

// pipeline returns the replies to some commands, and of an error only its code.
func (r *epochRig) pipeline(n *node, lines ...string) string {
	p := r.reader().plan(n, proto.RESP2, lines...)
	p.Run(context.Background())
	replies := make([]string, len(p.Calls))
	for i := range p.Calls {
		if reply, err := decoded(p.Calls[i].Reply, p.Calls[i].Err); err == nil {
			replies[i] = strings.Join(strings.Fields(string(reply.Append(nil, proto.RESP2))), " ")
		} else {
			text, _ := route.Fault(err, vclock.Actor.String)
			replies[i] = codeOf(text)
		}
	}
	return strings.Join(replies, ", ")
}

func codeOf(reply string) string {
	code, _, _ := strings.Cut(reply, " ")
	return code
}

// A request counts once, and its client gets the reply: from a receipt if a member has admitted a copy, and else from a second run.
func TestRequestOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	for name, copies := range map[string]copyFate{
		"all copies arrive": copiesArrive, "one copy arrives": oneCopyArrives, "no copy arrives": copiesAreLost, "late copies": copiesAreLate,
	} {
		for place, originOf := range origins {
			t.Run(name+"/"+place, func(t *testing.T) {
				withEpochs(t, 5, func(r *epochRig) {
					origin := originOf(r)
					r.want("the client", r.whileLeaderCrashes(copies, func() string {
						defer r.wantAtAnotherOwner("2")
						return r.draw(origin)
					}), ":2")
					if settled := origin.Stats().Settled; settled != 1 {
						t.Errorf("the origin has settled %d requests", settled)
					}
					r.wantAtAllOwners(ticket, "2")
				})
			})
		}
	}
}

// A receipt gives its reply only once W disks have the write.
func TestReceiptWaitsForItsQuorum(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.whileLeaderCrashes(oneCopyArrives, func() string {
			r.want("the client", r.draw(r.third), ":2")
			r.want("the other owners", text(r.second.holds(ticket))+" "+text(r.third.holds(ticket)), "2 2")
			return ""
		})
	})
}

// Only the answer is lost. The leader is well, so it revokes its epoch itself, and keeps its slots.
func TestLostAnswerIsSettled(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.third, fate{cut: true}, peer.KindExec)
		r.want("the client", r.draw(r.third), ":2")
		r.setFate(nil)
		r.want("the next client", r.draw(r.third), ":3")
		r.want("the frames that the leader has run", fmt.Sprint(r.leader.Forwarder.Counters.Served.Load()), "2")
	})
}

// A member revokes a request's epoch before it says that it has no receipt, or it could admit a copy afterwards.
func TestSettlingRevokesTheEpochAtTheMembers(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		d := r.delegated()
		r.wantFinding(d, receipt.Fenced, "")
		if revoked := r.second.Leadership.Epochs().Revoked(r.leader.name); uint64(revoked) < d.Epoch {
			t.Errorf("the member has revoked epoch %d, want %d", revoked, d.Epoch)
		}
	})
}

// An origin settles a request while its healthy leader has another write on its way. That write is admitted (rule 9).
func TestSettlingDropsNoPendingWrite(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.leader, fate{delay: 60 * time.Millisecond}, peer.KindApply)
		reply := r.begin((*epochRig).draw, r.leader)
		r.wantFinding(r.delegated(), receipt.Fenced, "")
		r.setFate(nil)
		r.want("the leader's client", <-reply, ":2")
		r.want("the leader's drops", fmt.Sprint(r.leader.Stats().Dropped), "0")
	})
}

// A copy that overtakes an earlier one of its slot is admitted only after that (rule 5).
func TestCopiesOfASlotAreAdmittedInOrder(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.leader, fate{delay: 80 * time.Millisecond}, peer.KindApply)
		first := r.begin((*epochRig).draw, r.leader)
		r.setFate(nil)
		second := r.begin(func(r *epochRig, n *node) string { return r.do(n, "INCR "+stub) }, r.leader)
		r.want("the followers", text(r.second.holds(stub))+" "+text(r.third.holds(stub)), "(none) (none)")
		r.want("the clients", <-first+" "+<-second, ":2 :1")
	})
}

// A leader that wakes does not run a request which its origin has repeated elsewhere, although it leads again.
func TestWokenLeaderRefusesSettledRequest(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.third, fate{delay: 400 * time.Millisecond}, peer.KindExec)
		reply := r.begin((*epochRig).draw, r.third)
		r.setFate(nil)
		r.whileAbsent(r.leader, func() { r.want("the client", <-reply, ":2") })
		r.want("the leader's own client", r.draw(r.leader), ":3")
		r.wantAtAllOwners(ticket, "3")
	})
}

// An origin that has not heard of a revocation learns it from the refusal, and sends its request again.
func TestRequestOfARevokedEpochIsSentAgain(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		origin := r.nonOwner()
		r.leader.Quorums.Abandon(r.leader.Leadership.Epoch())
		r.count(peer.KindExec)
		r.want("the client", r.draw(origin), ":2")
		r.want("its frames and settlements", fmt.Sprint(r.count(peer.KindExec), origin.Stats().Settled), "2 0")
		r.want("the next client", r.draw(origin), ":3")
		r.want("its frames", fmt.Sprint(r.count(peer.KindExec)), "1")
	})
}

// A read cannot run again after a later write of its frame, so the receipt has its reply too.
func TestReceiptHasTheReadsOfItsFrame(t *testing.T) {
	t.Parallel()
	get, incr := "GET "+ticket, "INCR "+ticket
	for name, copies := range map[string]copyFate{"all": copiesArrive, "one": oneCopyArrives, "none": copiesAreLost} {
		t.Run(name, func(t *testing.T) {
			withEpochs(t, 5, func(r *epochRig) {
				client := func() string { return r.pipeline(r.nonOwner(), get, incr, get, "SET "+stub+" v", incr, get) }
				r.want("the client", r.whileLeaderCrashes(copies, client), "$1 1, :2, $1 2, +OK, :3, $1 3")
				r.wantAtAllOwners(ticket, "3")
			})
		})
	}
}

// The same holds for a read of another key in the slot, which runs in a wave before the write.
func TestReceiptHasTheReadsOfEarlierWaves(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		client := func() string {
			return r.pipeline(r.nonOwner(), "LRANGE {t}list 0 -1", "INCR "+ticket, "RPUSH {t}list a")
		}
		r.want("the client", r.whileLeaderCrashes(copiesArrive, client), "*0, :2, :1")
	})
}

// A read that is too large for a receipt fails rather than show the write that follows it. That write has its reply.
func TestLargeReadHasNoReceipt(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		r.do(r.leader, "SET "+stub+" "+strings.Repeat("x", 2*maxReadReceipt))
		client := func() string { return r.pipeline(r.nonOwner(), "GET "+stub, "SET "+stub+" small") }
		got := r.whileLeaderCrashes(copiesArrive, client)
		if read, written, _ := strings.Cut(got, ", "); written != "+OK" || read != "NOQUORUM" && len(read) < 2*maxReadReceipt {
			t.Errorf("the client gets %.80q", got)
		}
		r.wantAtAllOwners(stub, "small")
	})
}

// A write whose reply is too large for a receipt is uncertain, and does not run again.
func TestLargeReplyIsUncertain(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		const size, left = 1 << 19, 3
		const popped = quorum.MaxOutcomeBytes/size + 1
		for range popped + left {
			r.do(r.leader, "RPUSH {t}list "+strings.Repeat("x", size))
		}
		r.calm()
		client := func() string { return codeOf(r.do(r.third, fmt.Sprint("LPOP {t}list ", popped))) }
		r.want("the client", r.whileLeaderCrashes(copiesArrive, client), "UNCERTAIN")
		r.want("a reader", r.do(r.third, "LLEN {t}list"), fmt.Sprint(":", left))
	})
}

// The origin names processes that have ended, so no member could admit a copy. It sends the write again without a receipt, which
// then does not outlive its leader.
func TestRequestThatCannotHaveAReceipt(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		origin := r.nonOwner()
		origin.SetProcess(r.second.name, 7)
		origin.SetProcess(r.third.name, 7)
		r.count(peer.KindExec)
		r.want("the first client", r.draw(origin), ":2")
		r.want("its frames", fmt.Sprint(r.count(peer.KindExec)), "2")
		frames := 0
		r.setFate(func(_, _ string, kind uint8) fate {
			if kind == peer.KindExec {
				frames++
			}
			return fate{cut: kind == peer.KindExec && frames == 2}
		})
		r.want("a client whose answer is lost", codeOf(r.draw(origin)), "UNCERTAIN")
		r.wantAtAllOwners(ticket, "3")
	})
}

// The only member that has admitted the copy restarts. It cannot tell what it has admitted, so the request does not run again.
func TestRestartedMemberLeavesRequestUncertain(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		time.AfterFunc(3*roundTrip, func() {
			for _, n := range r.nodes { // so that a second run could be admitted
				n.SetProcess(r.third.name, 2)
			}
		})
		r.want("the client", r.whileLeaderCrashes(oneCopyArrives, func() string { return codeOf(r.draw(r.second)) }), "UNCERTAIN")
		r.wantAtAllOwners(ticket, "2")
	})
}

// The leader's copies are lost for a while, so it drops the write. Its own client's and a forwarded one run again, and count once.
func TestDroppedWriteRunsAgain(t *testing.T) {
	t.Parallel()
	for _, isForwarded := range []bool{false, true} {
		t.Run(fmt.Sprint("forwarded=", isForwarded), func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				origin := r.leader
				if isForwarded {
					origin = r.third
				}
				r.fateOf(r.leader, fate{loseRequest: true}, peer.KindApply)
				reply := r.begin((*epochRig).draw, origin)
				r.want("the leader's disk", text(r.leader.holds(ticket)), "1")
				r.leader.Quorums.Abandon(r.leader.Leadership.Epoch())
				r.setFate(nil)
				r.want("the client", <-reply, ":2")
				r.want("the leader's drops", fmt.Sprint(r.leader.Stats().Dropped), "1")
				r.wantAtAllOwners(ticket, "2")
			})
		})
	}
}
