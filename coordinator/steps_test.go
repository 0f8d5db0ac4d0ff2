package coordinator

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// answers runs a pipeline as a client's connection does, and returns its replies.
func (r *reader) answers(n *node, lines ...string) (replies []string) {
	p := r.plan(n, proto.RESP2, lines...)
	p.RunBounded(context.Background())
	for i := range p.Calls {
		c := &p.Calls[i]
		for c.Err == quorum.ErrDeferred {
			p.Resume(context.Background())
		}
		if c.Failed() != nil {
			r.t.Fatalf("%.60s: %v", lines[i], c.Failed())
		}
		replies = append(replies, string(c.Reply.Append(nil, proto.RESP2)))
	}
	return replies
}

// backlog returns the commands that give the key {t}K n elements of a type, some of them long.
func backlog(kind string, n int) (lines []string) {
	for i := range n {
		value := fmt.Sprintf("m%04d", i)
		if i%97 < 3 {
			value += strings.Repeat("x", 3000)
		}
		lines = append(lines, map[string]string{
			"list":   "RPUSH {t}K " + value + " same",
			"zset":   fmt.Sprint("ZADD {t}K ", i/3, " ", value),
			"names":  "ZADD {t}K 0 " + value,
			"set":    "SADD {t}K " + value,
			"hash":   fmt.Sprint("HSET {t}K ", i, " ", value),
			"stream": fmt.Sprint("XADD {t}K ", i+1, " f ", value),
		}[kind])
	}
	return lines
}

// A range removal in steps has the reply and the effect that it has in one write, and the later commands of
// its pipeline come after all of it.
func TestStepsEqualOneWrite(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const n = 150
	index := rapid.OneOf(rapid.IntRange(-3*n, 3*n), rapid.IntRange(-3, 3))
	rapid.Check(t, func(t *rapid.T) {
		a, b, length := index.Draw(t, "a"), index.Draw(t, "b"), rapid.IntRange(0, n).Draw(t, "length")
		policy := rapid.SampledFrom([]string{"", "DELREF", "ACKED"}).Draw(t, "policy")
		c := rapid.SampledFrom([]struct{ kind, removal string }{
			{"list", fmt.Sprint("LTRIM {t}K ", a, b)},
			{"list", fmt.Sprint("LREM {t}K ", a, " same")},
			{"zset", fmt.Sprint("ZREMRANGEBYRANK {t}K ", a/2, b/2)},
			{"zset", fmt.Sprint("ZREMRANGEBYSCORE {t}K ", a/6, " (", length)},
			{"names", fmt.Sprintf("ZREMRANGEBYLEX {t}K - [m%04d", length)},
			{"stream", fmt.Sprint("XTRIM {t}K MAXLEN ", length, " ", policy)},
			{"stream", fmt.Sprint("XTRIM {t}K MINID ", length, " ", policy)},
			{"stream", fmt.Sprint("XADD {t}K ", policy, " MAXLEN ", length, " 1000 f v")},
			{"stream", "XGROUP DELCONSUMER {t}K g ann"},
			{"stream", "XGROUP DESTROY {t}K g"},
		}).Draw(t, "command")
		at := rapid.SampledFrom([]string{"n1", "n2", "n3", "n4"}).Draw(t, "node")
		after := map[string][]string{
			"list":   {"LPUSH {t}K first", "RPUSH {t}K last", "LRANGE {t}K 0 -1"},
			"stream": {"XADD {t}K 2000 f v", "XRANGE {t}K - +", "XGROUP CREATE {t}K new 0", "XINFO GROUPS {t}K"},
		}[c.kind]
		if after == nil {
			after = []string{"ZADD {t}K 0 m0000 5 m0017", "ZRANGE {t}K 0 -1 WITHSCORES"}
		}
		run := func(stepBytes int) (replies []string) {
			rapid.SyncTest(t, func(t *rapid.T) {
				withRig(t, 4, Options{}, &rig{stepBytes: stepBytes}, func(rig *rig) {
					r := rig.reader()
					r.answers(r.owner, backlog(c.kind, n)...)
					if c.kind == "stream" {
						r.answers(r.owner, "XGROUP CREATE {t}K g 0")
						rig.client()(r.owner, "XREADGROUP GROUP g bob COUNT 20 STREAMS {t}K >")
						rig.client()(r.owner, "XREADGROUP GROUP g ann NOACK COUNT 50 STREAMS {t}K >")
						rig.client()(r.owner, "XREADGROUP GROUP g ann COUNT 60 STREAMS {t}K >")
					}
					replies = r.answers(rig.nodes[at], append([]string{c.removal}, after...)...)
				})
			})
			return replies
		}
		want, got := run(0), run(4<<10)
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("reply %d after %s is %.300q, want %.300q", i, c.removal, got[i], want[i])
			}
		}
	})
}

// A backlog that no request has the memory for is drained, also where its elements are of very different sizes.
func TestBacklogIsDrained(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const n = 2000
	for _, c := range []struct{ kind, removal, length, want string }{
		{"list", "LTRIM {t}K 1500 -501", "LLEN {t}K", ":2000"},
		{"list", "LREM {t}K 0 same", "LLEN {t}K", ":2000"},
		{"zset", "ZREMRANGEBYRANK {t}K 0 -11", "ZCARD {t}K", ":10"},
		{"zset", "ZREMRANGEBYSCORE {t}K 1 inf", "ZCARD {t}K", ":3"},
		{"stream", "XTRIM {t}K MAXLEN 7", "XLEN {t}K", ":7"},
		{"stream", "XTRIM {t}K MAXLEN ~ 7 LIMIT 1200", "XLEN {t}K", ":8"},
		{"stream", "XADD {t}K MINID 1991 * f v", "XLEN {t}K", ":11"},
	} {
		bubbleWithMemory(t, 3, 160<<10, func(rig *rig) {
			r := rig.reader()
			r.answers(r.owner, backlog(c.kind, n)...)
			if err := rig.transactions()(r.owner, c.removal)[0].Failed(); !budget.IsRefusal(err) {
				t.Errorf("%s in a transaction: %v, want a refusal", c.removal, err)
			}
			if got := r.answers(rig.follower("{t}"), c.removal, c.length)[1]; !strings.HasPrefix(got, c.want) {
				t.Errorf("after %s the length is %q, want %s", c.removal, got, c.want)
			}
		})
	}
}

// DEL has to cancel each counter of a collection. If they are too many for one request, it takes several, also
// where another node has made the increments.
func TestDelOfManyCounters(t *testing.T) {
	t.Parallel()
	for _, increment := range []string{"HINCRBY {t}K %d 5", "ZINCRBY {t}K 5 %d"} {
		for _, newLeader := range []bool{false, true} {
			bubbleWithMemory(t, 3, 160<<10, func(rig *rig) {
				r, n := rig.reader(), rig.follower("{t}")
				var lines []string
				for i := range 400 {
					lines = append(lines, fmt.Sprintf(increment, i))
				}
				r.answers(n, lines...)
				rig.calm()
				rig.setDown(r.owner.name, newLeader)
				rig.count(peer.KindApply)
				got := r.answers(n, "DEL {t}K", "EXISTS {t}K", lines[7])
				if got[0] != ":1\r\n" || got[1] != ":0\r\n" || !strings.HasSuffix(got[2], "5\r\n") || rig.count(peer.KindApply) < 10 {
					t.Errorf("%s, with a new leader %t: %q, or too few writes", increment, newLeader, got)
				}
			})
		}
	}
}

// Reads without COUNT return such a backlog in parts, each entry once and in order.
func TestBacklogIsRead(t *testing.T) {
	t.Parallel()
	const n = 2000
	bubbleWithMemory(t, 3, 256<<10, func(rig *rig) {
		r, do := rig.reader(), rig.client()
		r.answers(r.owner, append(backlog("stream", n), "XGROUP CREATE {t}K g 0")...)
		for _, read := range []string{
			"XREAD STREAMS {t}K LAST", "XREADGROUP GROUP g ann STREAMS {t}K >", "XREADGROUP GROUP g ann STREAMS {t}K LAST",
		} {
			last, parts := 0, 0
			for ; last < n; parts++ {
				before, reply := last, do(rig.follower("{t}"), strings.Replace(read, "LAST", fmt.Sprint(last), 1))
				for word := range strings.FieldsSeq(reply) {
					if strings.HasSuffix(word, "-0") {
						if last++; word != fmt.Sprint(last, "-0") {
							t.Fatalf("%s: entry %s, want %d", read, word, last)
						}
					}
				}
				if last == before {
					t.Fatalf("%s after %d entries: %.200s", read, last, reply)
				}
			}
			if parts < 2 {
				t.Errorf("%s: the backlog has fitted into one reply", read)
			}
		}
	})
}

// Wherever a removal in steps is cut off, it has removed nothing, or another node finishes it. Its steps count from the
// left, and come twice, so one too many would show.
func TestStepsAreCutOff(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	finished := 0
	for messages := int32(0); messages < 200; messages += 1 + messages/2 {
		bubbleWithMemory(t, 3, 160<<10, func(rig *rig) {
			r, do := rig.reader(), rig.client()
			r.answers(r.owner, backlog("list", 600)...)
			reply := rig.interrupt(messages, func(n *node) string {
				p := r.plan(n, proto.RESP2, "LTRIM {t}K 1000 -1")
				for p.RunBounded(context.Background()); p.HasDeferred(); {
					p.Resume(context.Background())
				}
				return fmt.Sprint(p.Calls[0].Failed())
			}, "{t}K")
			switch length := do(r.owner, "LLEN {t}K"); {
			case length == ":200" && strings.Contains(reply, "the cluster will finish it"):
				finished++
			case length != ":200" && (length != ":1200" || reply == "<nil>"):
				t.Errorf("after %d messages the length is %s, and the error was %s", messages, length, reply)
			}
		})
	}
	if finished < 2 {
		t.Errorf("only %d removals were cut off midway", finished)
	}
}
