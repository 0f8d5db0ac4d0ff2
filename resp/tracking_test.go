package resp

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
)

func invalidate(key string) string {
	return fmt.Sprintf(">2\r\n$10\r\ninvalidate\r\n*1\r\n$%d\r\n%s\r\n", len(key), key)
}

// A client whose reply may have the old value gets the invalidation after that reply. If it may
// have cached the key before, it also gets one at once.
func TestChangeDuringRead(t *testing.T) {
	twice := []string{invalidate("k"), "_\r\n", invalidate("k")}
	for _, test := range []struct {
		mode, before string
		want         []string
	}{
		{"", "GET k", twice}, {"NOLOOP", "GET k", twice}, {"BCAST", "PING", twice},
		{"", "PING", twice[1:]}, {"NOLOOP", "PING", twice[1:]},
	} {
		mode := test.mode
		synctest.Test(t, func(t *testing.T) {
			ls, c, stop := serveAll(t, 2, Options{})
			defer stop()
			reader, writer := newTalker(t, ls[0].dial("127.0.0.1")), newTalker(t, ls[1].dial("127.0.0.1"))
			defer reader.Close()
			defer writer.Close()
			reader.say("HELLO 3", "CLIENT TRACKING ON "+mode)
			reader.say(test.before)
			reads, changed := make(chan bool), make(chan bool)
			c.nodes[0].fault = func(op string, key []byte) error {
				if op == "read" {
					reads <- true
					<-changed
				}
				return nil
			}
			c.nodes[1].fault = c.nodes[0].fault
			fmt.Fprint(reader, "GET k\r\n")
			<-reads
			c.nodes[0].server.HandleChanges(changeOf("k", 0))
			close(changed)
			for _, want := range test.want {
				if got := reader.hear(); got != want {
					t.Errorf("%s: %q, not %q", mode, got, want)
				}
			}
			if got := reader.say("PING"); got[0] != "+PONG\r\n" {
				t.Errorf("%s: %q", mode, got)
			}
		})
	}
}

// changeDuring sends a pipeline, has k change while its first read runs, and checks what the
// client gets.
func changeDuring(t *testing.T, before []string, pipeline string, own bool, want ...string) {
	synctest.Test(t, func(t *testing.T) {
		ls, c, stop := serveAll(t, 1, Options{})
		defer stop()
		s, client := c.nodes[0].server, newTalker(t, ls[0].dial("127.0.0.1"))
		defer client.Close()
		client.say(before...)
		var once sync.Once
		c.nodes[0].fault = func(op string, _ []byte) error {
			once.Do(func() {
				by := uint64(0)
				if own {
					by = s.Tracker.WriterID(s.Clients.All()[0].Cache)
				}
				s.HandleChanges(changeOf("k", by))
			})
			return nil
		}
		fmt.Fprint(client, pipeline)
		for _, prefix := range want {
			if got := client.hear(); !strings.HasPrefix(got, prefix) {
				t.Errorf("%q: %q, not %q", pipeline, got, prefix)
			}
		}
		if got := client.say("PING"); got[0] != "+PONG\r\n" {
			t.Errorf("%q: %q in the end", pipeline, got)
		}
	})
}

// No message overtakes the reply by which a client knows that it gets any, and in which protocol.
func TestMessageAfterHandshake(t *testing.T) {
	changeDuring(t, []string{"PING"}, "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\nGET x\r\n", false, "%", "+OK", "_", invalidate("k"))
	changeDuring(t, []string{"CLIENT TRACKING ON BCAST"}, "HELLO 3\r\nGET x\r\n", false, "%", "_", invalidate("k"))
}

// A write that has failed may take effect after the client has read the key again. So NOLOOP
// does not hold for it.
func TestNoLoopAfterError(t *testing.T) {
	noloop := []string{"HELLO 3", "CLIENT TRACKING ON NOLOOP"}
	changeDuring(t, noloop, "GET k\r\n", true, "_")
	changeDuring(t, noloop, "GET k\r\nNOSUCH\r\n", true, "_", "-ERR", invalidate("k"))
	synctest.Test(t, func(t *testing.T) {
		ls, c, stop := serveAll(t, 1, Options{})
		defer stop()
		s, client := c.nodes[0].server, newTalker(t, ls[0].dial("127.0.0.1"))
		defer client.Close()
		client.say(noloop...)
		by := s.Tracker.WriterID(s.Clients.All()[0].Cache)
		client.say("GET k")
		s.HandleChanges(changeOf("k", by))
		if got := client.hear(); got != invalidate("k") {
			t.Errorf("a write of a batch that has been answered: %q", got)
		}
	})
}

// A lower limit of tracked keys holds at once.
func TestLimitLowered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, c, stop := serveAll(t, 1, Options{})
		defer stop()
		client := newTalker(t, ls[0].dial("127.0.0.1"))
		defer client.Close()
		client.say("HELLO 3", "CLIENT TRACKING ON", "MGET a b")
		c.nodes[0].set(func(s *dispatch.Settings) { s.TrackedKeys = 1 })
		c.nodes[0].server.SettingsChanged()
		if got := client.hear(); got != invalidate("a") && got != invalidate("b") {
			t.Errorf("%q", got)
		}
		if got := client.say("PING"); got[0] != "+PONG\r\n" {
			t.Errorf("%q", got)
		}
	})
}

// Another connection gets the messages, in the protocol that it speaks. If it goes, the client is told.
func TestRedirectedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, c, stop := serveAll(t, 1, Options{})
		defer stop()
		s := c.nodes[0].server
		cached, listens := newTalker(t, ls[0].dial("127.0.0.1")), newTalker(t, ls[0].dial("127.0.0.1"))
		defer cached.Close()
		id := strings.Trim(listens.say("CLIENT ID")[0], ":\r\n")
		cached.say("HELLO 3", "CLIENT TRACKING ON REDIRECT "+id, "GET k")
		s.HandleChanges(changeOf("k", 0)) // it has not subscribed: nobody hears of it
		listens.say("SUBSCRIBE __redis__:invalidate")
		cached.say("GET k")
		s.HandleChanges(changeOf("k", 0))
		if got := listens.hear(); got != "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\nk\r\n" {
			t.Errorf("%q", got)
		}
		cached.say("GET k")
		listens.Close()
		synctest.Wait()
		s.HandleChanges(changeOf("k", 0))
		if got := cached.hear(); got != ">2\r\n$21\r\ntracking-redir-broken\r\n:"+id+"\r\n" {
			t.Errorf("%q", got)
		}
		if got := cached.say("CLIENT TRACKINGINFO")[0]; !strings.Contains(got, "broken_redirect") {
			t.Errorf("%q", got)
		}
	})
}

// fakeFeed is a change feed that delivers to the servers of all nodes at once.
type fakeFeed struct{ *fakeCluster }

func (fakeFeed) HasSlot(uint16) bool { return true }
func (fakeFeed) Subscribe()          {}
func (fakeFeed) Events() wire.Events { return 0 }

func (fakeFeed) HasSubscribers() bool { return false }

func (f fakeFeed) Report(n *wire.ChangeBatch) <-chan struct{} {
	for _, node := range f.nodes {
		node.server.HandleChanges(n)
	}
	return nil
}

// changeOf returns the change that a client has made to a key.
func changeOf(key string, by uint64) *wire.ChangeBatch {
	return &wire.ChangeBatch{Changes: []wire.Change{{Key: wire.Key{Key: []byte(key)}, By: by}}}
}

// A transaction that turns tracking off and does not commit leaves it on, and no key stale.
func TestTrackingSurvivesAFailedTransaction(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
		a.say("HELLO 3", "CLIENT TRACKING ON", "WATCH w")
		b.say("SET w 1")
		a.say("MULTI", "CLIENT TRACKING OFF")
		a.send("EXEC")
		a.hears("_", ">2 $10 invalidate _")
		a.asks("CLIENT GETREDIR", ":0")
	})
}

// A script's client tracks the keys that the script reads. If the node announces Redis 7.0, it also
// tracks those that the script declares.
func TestScriptTracksWhatItReads(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, _ *talker) {
		a.say("HELLO 3", "CLIENT TRACKING ON")
		for i, redis70 := range []bool{false, true} {
			n.server.AnnouncesRedis70 = func() bool { return redis70 }
			a.say(`EVAL "return redis.call('get', 'read')" 1 declared`)
			if _, keys, _, _ := n.server.Tracker.Sizes(); keys != i+1 {
				t.Errorf("as Redis 7.0: %v; %d keys are tracked", redis70, keys)
			}
		}
	})
}

// A client library may use its cache as soon as it has the reply to its write, and waits for no further input.
func TestOwnInvalidationComesWithTheReply(t *testing.T) {
	for _, pipeline := range []string{"SET k v", "SET k v\r\nGET large", "SET k v\r\nKEYS *"} {
		t.Run(pipeline, func(t *testing.T) {
			blocked(t, func(t *testing.T, n *fakeNode, a, _ *talker) {
				n.do(n.client(), words("SETRANGE large 100000 x"), words("SET "+strings.Repeat("x", DefaultMaxKey)+" v"))
				a.say("HELLO 3", "CLIENT TRACKING ON", "GET k")
				n.fault = func(op string, _ []byte) error {
					for _, c := range n.server.Clients.All() {
						if op == "write" && c.Cache.Mode() != nil {
							n.server.HandleChanges(changeOf("k", n.server.Tracker.WriterID(c.Cache)))
						}
					}
					return nil
				}
				a.send(pipeline)
				first := make([]byte, 100)
				if size, err := a.Conn.Read(first); !strings.Contains(string(first), invalidate("k")) {
					t.Errorf("the first write is %q, %v", first[:size], err)
				}
			})
		})
	}
}

// After a gap in the change feed, a client is told by name of each key that it may still hold.
func TestGapNamesCachedKeys(t *testing.T) {
	for _, mode := range []string{"", "NOLOOP", "OPTOUT", "BCAST", "BCAST PREFIX k"} {
		t.Run(mode, func(t *testing.T) {
			blocked(t, func(t *testing.T, n *fakeNode, a, _ *talker) {
				a.say("HELLO 3", "CLIENT TRACKING ON "+mode, "MGET k1 k2")
				n.server.HandleChanges(changeOf("k1", 0))
				n.server.Tracker.InvalidateCached(func() bool { return false })
				a.hears(">2 $10 invalidate *1 $2 k1", ">2 $10 invalidate *1 $2 k2")
				if strings.HasPrefix(mode, "BCAST") {
					a.hears(">2 $10 invalidate _")
				}
				a.asks("PING", "+PONG")
			})
		})
	}
}

// A client that reads slowly keeps its connection after a gap, however many keys it has cached. It holds up no other client.
func TestGapWaitsForASlowClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 500
		l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.NormalLimit = output.Limit{Hard: 2000} })})
		defer stop()
		slow, other := newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.1"))
		defer slow.Close()
		defer other.Close()
		slow.say("HELLO 3", "CLIENT TRACKING ON")
		other.say("HELLO 3", "CLIENT TRACKING ON", "GET k0")
		for i := range keys {
			slow.say(fmt.Sprint("GET k", i))
		}
		var heard []byte
		n.server.Tracker.InvalidateCached(func() bool {
			if heard == nil {
				other.hears(">2 $10 invalidate *1 $2 k0")
			}
			part := make([]byte, 200)
			size, err := slow.Conn.Read(part)
			heard = append(heard, part[:size]...)
			synctest.Wait()
			return err == nil
		})
		slow.Conn.SetReadDeadline(time.Now().Add(time.Second))
		rest, err := io.ReadAll(slow.Conn)
		all := string(heard) + string(rest)
		if named, flushed := strings.Count(all, "\r\nk"), strings.Index(all, "\r\n_\r\n"); err == nil || named != keys || flushed < 0 || flushed > 2000 {
			t.Errorf("%d of %d keys are named, all are invalidated at byte %d, and the last read ends with %v", named, keys, flushed, err)
		}
	})
}
