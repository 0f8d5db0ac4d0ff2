package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	copyMemory   = 256 << 10
	copyElements = 1500
)

// dump returns all that clients can see of a key, in pieces that fit into a request.
func (r *reader) dump(db int, key, kind string) string {
	do := r.client()
	ask := func(format string, args ...any) string {
		reply := do(r.owner, fmt.Sprint(db, ": ")+strings.ReplaceAll(fmt.Sprintf(format, args...), "KEY", key))
		if strings.HasPrefix(reply, "ERR") {
			r.t.Fatalf("%s: %s", format, reply)
		}
		return reply + "\n"
	}
	text := ask("TYPE KEY") + ask("PEXPIRETIME KEY")
	for at := 0; at < 2*copyElements; at += 50 {
		var names, members string
		for i := at; i < at+50; i++ {
			names, members = fmt.Sprint(names, " ", i), fmt.Sprintf("%s m%04d", members, i)
		}
		switch kind {
		case "list":
			text += ask("LRANGE KEY %d %d", at, at+49)
		case "zset":
			text += ask("ZRANGE KEY %d %d WITHSCORES", at, at+49)
		case "set":
			text += ask("SCARD KEY") + ask("SMISMEMBER KEY %s", members)
		case "hash":
			text += ask("HLEN KEY") + ask("HMGET KEY %s", names) + ask("HPEXPIRETIME KEY FIELDS 50 %s", names)
		case "stream":
			text += ask("XRANGE KEY %d %d", at, at+49) + ask("XINFO GROUPS KEY") + ask("XPENDING KEY g")
		}
	}
	return text
}

// A key that no request has the memory for is renamed, copied and moved whole, at every node.
func TestPagedCopy(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for kind, c := range map[string]struct {
		more            []string
		command, reply  string
		db              int
		to              string
		sourceAfterward string
	}{
		"list":   {[]string{"PEXPIRE {t}K 900000", "SET {t}to old EX 5"}, "RENAME {t}K {t}to", "+OK", 0, "{t}to", ":0"},
		"zset":   {[]string{"ZINCRBY {t}K 7 m0005", "ZADD to 1 old", "EXPIRE to 5"}, "COPY {t}K to REPLACE", ":1", 0, "to", ":1"},
		"set":    {nil, "MOVE {t}K 3", ":1", 3, "{t}K", ":0"},
		"hash":   {[]string{"HEXPIRE {t}K 900 FIELDS 2 7 1400", "HINCRBY {t}K 2000 4", "HDEL {t}K 9"}, "RENAMENX {t}K to", ":1", 0, "to", ":0"},
		"stream": {[]string{"XGROUP CREATE {t}K g 1000", "XREADGROUP GROUP g ann COUNT 20 STREAMS {t}K >", "SETBIT to 140000 1"}, "RENAME {t}K to", "+OK", 0, "to", ":0"},
	} {
		for _, at := range []string{"n1", "n4"} {
			bubbleWithMemory(t, 4, copyMemory, func(rig *rig) {
				r, do := rig.reader(), rig.client()
				r.answers(r.owner, backlog(kind, copyElements)...)
				for _, line := range c.more {
					do(r.owner, line)
				}
				want := r.dump(0, "{t}K", kind)
				rig.count(peer.KindApply)
				if got := do(rig.nodes[at], c.command); got != c.reply {
					t.Fatalf("%s: %s", c.command, got)
				}
				if writes := rig.count(peer.KindApply); writes < 20 {
					t.Errorf("%s took only %d writes", c.command, writes)
				}
				time.Sleep(30 * time.Second) // beyond the old expiry, and the margin of a generation
				if got := r.dump(c.db, c.to, kind); got != want {
					t.Errorf("%s: the copy differs:\n%.300s\nwant\n%.300s", c.command, got, want)
				}
				if got := do(r.owner, "EXISTS {t}K"); got != c.sourceAfterward {
					t.Errorf("%s: EXISTS of the source is %s", c.command, got)
				}
				if kind == "stream" {
					if got := do(r.owner, "XREADGROUP GROUP g ann COUNT 1 STREAMS to >"); !strings.Contains(got, " 1021-0 ") {
						t.Errorf("the group goes on at %.100s", got)
					}
				}
				rig.atRest()
			})
		}
	}
}

// A command that would change nothing needs no copy, however large the key is.
func TestPagedCopyOfNothing(t *testing.T) {
	t.Parallel()
	bubbleWithMemory(t, 3, copyMemory, func(rig *rig) {
		r, do := rig.reader(), rig.client()
		r.answers(r.owner, append(backlog("list", copyElements), "SET to old")...)
		for line, want := range map[string]string{"RENAMENX {t}K to": ":0", "COPY {t}K to": ":0", "RENAME {t}K {t}K": "+OK"} {
			if got := do(r.owner, line); got != want || do(r.owner, "GET to") != "$3 old" || do(r.owner, "LLEN {t}K") != ":3000" {
				t.Errorf("%s: %s", line, got)
			}
		}
	})
}

// While a list is renamed in pages, readers see the old value or the new one, and no push to it is lost.
func TestPagedCopyBesideClients(t *testing.T) {
	t.Parallel()
	for _, to := range []string{"{t}to", "to"} {
		bubbleWithMemory(t, 3, copyMemory, func(rig *rig) {
			r, do := rig.reader(), rig.client()
			r.answers(r.owner, append(backlog("list", copyElements), "RPUSH "+to+" old")...)
			rig.setFate(func(string, string, uint8) fate { return fate{delay: 40 * time.Millisecond} })
			var renamed atomic.Bool
			var pushed, looked atomic.Int32
			time.AfterFunc(time.Second, func() {
				defer renamed.Store(true)
				if got := do(rig.nodes["n2"], "RENAME {t}K "+to); got != "+OK" {
					t.Error(got)
				}
			})
			rig.everywhere(func(n *node) {
				for !renamed.Load() {
					if n.name == "n1" {
						var length int
						if _, _ = fmt.Sscanf(do(n, "LLEN "+to), ":%d", &length); length != 1 && length < 2*copyElements {
							t.Errorf("a reader sees %d elements", length)
						}
						looked.Add(1)
					} else if got := do(n, "RPUSH {t}K job"); got[0] == ':' {
						pushed.Add(1)
					} else {
						t.Error(got)
					}
				}
			})
			var left, moved int32
			_, _ = fmt.Sscanf(do(r.owner, "LLEN {t}K")+do(r.owner, "LLEN "+to), ":%d:%d", &left, &moved)
			if left+moved != 2*copyElements+pushed.Load() || moved <= 2*copyElements || looked.Load() < 5 {
				t.Errorf("%d pushes, %d reads: %d elements have moved, and %d are left", pushed.Load(), looked.Load(), moved, left)
			}
		})
	}
}

// An intent does not keep out a SET at an owner that lacks it, as at W = 1, nor the writes of another site. Whenever such a write
// comes, a RENAME in pages does not delete it unseen.
func TestPagedCopyOfWhatChanges(t *testing.T) {
	t.Parallel()
	copied := 0
	for after := time.Duration(0); after < 2*time.Second; after += 130 * time.Millisecond {
		bubbleWithMemory(t, 3, copyMemory, func(rig *rig) {
			r, do := rig.reader(), rig.client()
			r.answers(r.owner, backlog("list", copyElements/3)...)
			unaware := rig.follower("{t}")
			rig.setFate(func(_, to string, kind uint8) fate {
				return fate{delay: 10 * time.Millisecond, loseRequest: to == unaware.name && kind == peer.KindApply}
			})
			time.AfterFunc(after, func() {
				p := rig.planRounds(unaware, 1, "SET {t}K new")
				p.W = 1
				p.Run(context.Background())
			})
			if got := do(r.owner, "RENAME {t}K to"); got != "+OK" {
				t.Fatal(got)
			}
			time.Sleep(3 * time.Second)
			switch source, destination := do(r.owner, "GET {t}K"), do(r.owner, "TYPE to"); {
			case source == "$-1" && destination == "+string":
				copied++
			case source != "$3 new" || do(r.owner, "LLEN to") != ":1000":
				t.Errorf("with a SET after %v, the source is %s, and the destination a %s", after, source, destination)
			}
		})
	}
	if copied < 3 {
		t.Errorf("only %d SETs have come during the copy", copied)
	}
}

// interrupt runs a command at n2, whose links fail after so many messages. Another node then finishes what it has begun on some keys.
func (r *rig) interrupt(messages int32, command func(*node) string, keys ...string) (reply string) {
	var sent, forwarded atomic.Int32
	r.setFate(func(from, to string, kind uint8) fate {
		// The transport never repeats a forwarded command, and its sender only repeats steps. The third one begins a removal:
		// a duplicate would find the intent pending, and its reply could have n2 wait for itself.
		twice := kind != peer.KindExec || forwarded.Add(1) > 3
		return fate{loseRequest: sent.Add(1) > messages && (from == "n2" || to == "n2"), twice: twice}
	})
	reply = command(r.nodes["n2"])
	r.calm()
	time.Sleep(10 * time.Second)
	r.converge(keys...)
	if err := r.reader().plan(r.nodes["n3"], proto.RESP2).Finish(context.Background(), key(keys[0])); err != nil {
		r.t.Errorf("after %d messages: %v", messages, err)
	}
	return reply
}

// Wherever a paged RENAME is cut off, both keys are as they were, or it is finished, whichever key that begins with.
func TestPagedCopyIsCutOff(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	finished, keys := 0, []string{"{t}K", "to"}
	for messages := int32(3); messages < 500; messages += 1 + messages/2 {
		bubbleWithMemory(t, 3, copyMemory, func(rig *rig) {
			r, do := rig.reader(), rig.client()
			r.answers(r.owner, append(backlog("list", copyElements/2), "RPUSH to old")...)
			slices.Reverse(keys)
			reply := rig.interrupt(messages, func(n *node) string { return do(n, "RENAME {t}K to") }, keys...)
			switch lengths := do(r.owner, "LLEN {t}K") + do(r.owner, "LLEN to"); {
			case lengths == ":0:1500" && strings.Contains(reply, "the cluster will finish it"):
				finished++
			case lengths == ":0:1500" && (reply == "+OK" || strings.HasPrefix(reply, "UNCERTAIN")):
			case lengths != ":1500:1" || reply == "+OK":
				t.Errorf("after %d messages the lengths are %s, and the reply was %s", messages, lengths, reply)
			}
		})
	}
	if finished < 2 {
		t.Errorf("only %d copies were cut off midway", finished)
	}
}

// A source that expires during its copy takes the destination along, as it would have under its new name.
func TestPagedCopyOfWhatExpires(t *testing.T) {
	t.Parallel()
	bubbleWithMemory(t, 3, copyMemory, func(rig *rig) {
		r, do := rig.reader(), rig.client()
		r.answers(r.owner, append(backlog("list", copyElements), "SET to old", "PEXPIRE {t}K 3000")...)
		rig.setFate(func(string, string, uint8) fate { return fate{delay: 40 * time.Millisecond} })
		if got := do(r.owner, "RENAME {t}K to") + do(r.owner, "EXISTS to") + do(r.owner, "EXISTS {t}K"); got != "+OK:0:0" {
			t.Error(got)
		}
	})
}
