package resp

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// talker is a client's end of a connection.
type talker struct {
	t *testing.T
	net.Conn
	r *bufio.Reader
}

func newTalker(t *testing.T, c net.Conn) *talker { return &talker{t, c, bufio.NewReader(c)} }

// say sends inline commands, and reads one reply or push after each of them.
func (c *talker) say(lines ...string) (replies []string) {
	c.t.Helper()
	for _, l := range lines {
		fmt.Fprint(c, l+"\r\n")
		replies = append(replies, c.hear())
	}
	return replies
}

func (c *talker) hear() string {
	c.t.Helper()
	reply, err := fidelity.ReadReply(c.r)
	if err != nil {
		c.t.Fatalf("after %q: %v", reply, err)
	}
	return string(reply)
}

// serveAll serves every node of a new cluster, until stop is called.
func serveAll(t *testing.T, nodes int, opts Options) (ls []*pipeListener, c *fakeCluster, stop func()) {
	c = newFake(t, nodes, opts)
	ctx, cancel := context.WithCancel(t.Context())
	var ended sync.WaitGroup
	for _, n := range c.nodes {
		l := newPipeListener()
		ls = append(ls, l)
		ended.Go(func() {
			if err := n.server.Serve(ctx, l, topology.PlainView); err != nil {
				t.Error(err)
			}
		})
	}
	return ls, c, func() {
		cancel()
		ended.Wait()
	}
}

func message(channel, text string) string {
	return fmt.Sprintf("*3\r\n$7\r\nmessage\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(channel), channel, len(text), text)
}

// TestMessagesReachEveryNode: subscribers get every message exactly once, whichever node it is
// published at, and the messages of one publisher in order.
func TestMessagesReachEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, c, stop := serveAll(t, 3, Options{})
		const messages = 200
		var all sync.WaitGroup
		for _, l := range ls {
			sub := newTalker(t, l.dial("127.0.0.1"))
			sub.say("SUBSCRIBE news", "PSUBSCRIBE n*")
			all.Go(func() {
				next := map[string]int{}
				for range messages * len(ls) * 2 {
					words := strings.Split(sub.hear(), "\r\n")
					text := words[len(words)-2]
					kind, from, number := words[2], text[:2], text[3:]
					if number != strconv.Itoa(next[kind+from]) {
						t.Errorf("%s %s: want number %d of it", kind, text, next[kind+from])
					}
					next[kind+from]++
				}
				sub.Close()
			})
		}
		synctest.Wait()
		for i, l := range ls {
			all.Go(func() {
				pub := newTalker(t, l.dial("127.0.0.1"))
				for j := range messages {
					if got := pub.say(fmt.Sprintf("PUBLISH news p%d:%d", i, j))[0]; got != ":6\r\n" {
						t.Errorf("PUBLISH answers %q, there are 6 subscriptions", got)
					}
				}
				pub.Close()
			})
		}
		all.Wait()
		synctest.Wait()
		for _, n := range c.nodes {
			if names := n.server.Hub.Sizes(); names[output.Channel]+names[output.Pattern] > 0 || len(n.server.Clients.All()) > 0 {
				t.Errorf("%s still knows subscribers that have left: %v", n.name, names)
			}
		}
		stop()
	})
}

// TestWhoCountsSubscribers: on the plain view a node counts the subscribers of the whole
// cluster. On the cluster view it counts only its own, because clients of a Redis Cluster add
// up the answers of all nodes, except for SPUBLISH. Messages reach all subscribers on both views.
func TestWhoCountsSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, c, stop := serveAll(t, 3, Options{})
		subscribed := [][]string{
			{"SUBSCRIBE news", "PSUBSCRIBE n*", "SSUBSCRIBE shard"},
			{"SUBSCRIBE news more", "PSUBSCRIBE n*"},
			nil,
		}
		var subs []*talker
		for i, commands := range subscribed {
			subs = append(subs, newTalker(t, ls[i].dial("127.0.0.1")))
			subs[i].say(commands...)
		}
		subs[1].hear() // of the second channel
		for _, s := range subs {
			go io.Copy(io.Discard, s.r)
		}
		for _, q := range []struct {
			command, plain string
			cluster        [3]string
		}{
			{"PUBLISH news x", ":4", [3]string{":2", ":2", ":0"}},
			{"SPUBLISH shard x", ":1", [3]string{":1", ":1", ":1"}},
			{"PUBSUB NUMSUB news", "*2 $4 news :2", [3]string{"*2 $4 news :1", "*2 $4 news :1", "*2 $4 news :0"}},
			{"PUBSUB SHARDNUMSUB shard", "*2 $5 shard :1", [3]string{"*2 $5 shard :1", "*2 $5 shard :0", "*2 $5 shard :0"}},
			{"PUBSUB CHANNELS", "*2 $4 more $4 news", [3]string{"*1 $4 news", "*2 $4 more $4 news", "*0"}},
			{"PUBSUB SHARDCHANNELS", "*1 $5 shard", [3]string{"*1 $5 shard", "*0", "*0"}},
			{"PUBSUB NUMPAT", ":1", [3]string{":1", ":1", ":0"}},
		} {
			for i, n := range c.nodes {
				for view, want := range map[topology.View]string{topology.PlainView: q.plain, topology.ClusterView: q.cluster[i]} {
					ss := n.client()
					ss.View = view
					if got := strings.Join(strings.Fields(string(n.do(ss, words(q.command)))), " "); got != want {
						t.Errorf("%s on the %s view of %s: %q, want %q", q.command, view.Mode(), n.name, got, want)
					}
				}
			}
		}
		for _, s := range subs {
			s.Close()
		}
		stop()
	})
}

// TestSubscribedBeforeMessages: a client gets no message before the confirmation of its
// subscription, and none after that of its end. Replies and pushes arrive as a whole.
func TestSubscribedBeforeMessages(t *testing.T) {
	ls, c, stop := serveAll(t, 1, Options{})
	defer stop()
	c.nodes[0].do(c.nodes[0].client(), words("SET big "+strings.Repeat("v", 300<<10)))
	ctx, enough := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() {
		pub := newTalker(t, ls[0].dial("127.0.0.1"))
		defer pub.Close()
		for ctx.Err() == nil {
			pub.say("PUBLISH x message")
		}
	})
	var subs sync.WaitGroup
	for range 4 {
		subs.Go(func() {
			sub := newTalker(t, ls[0].dial("127.0.0.1"))
			defer sub.Close()
			sub.say("HELLO 3")
			for range 50 {
				if got := sub.say("SUBSCRIBE x")[0]; !strings.HasPrefix(got, ">3\r\n$9\r\nsubscribe\r\n") {
					t.Errorf("the first word is %q", got)
				}
				fmt.Fprint(sub, "GET big\r\nPING\r\n")
				for pong := false; !pong; {
					got := sub.hear()
					pong = got == "+PONG\r\n"
					if !pong && got != ">"+message("x", "message")[1:] && len(got) != 300<<10+11 {
						t.Errorf("read %.80q", got)
					}
				}
				fmt.Fprint(sub, "UNSUBSCRIBE x\r\nPING\r\n")
				for gone := false; ; {
					got := sub.hear()
					if got == "+PONG\r\n" {
						break
					}
					if gone {
						t.Errorf("after UNSUBSCRIBE: %.80q", got)
					}
					gone = strings.Contains(got, "unsubscribe")
				}
			}
		})
	}
	subs.Wait()
	enough()
	all.Wait()
}

// TestSlowSubscriber: a subscriber that does not read is cut off at the hard or the soft limit.
// It never slows down publishers or other subscribers.
func TestSlowSubscriber(t *testing.T) {
	limit := output.Limit{Hard: 1 << 20, Soft: 64 << 10, SoftFor: time.Second}
	payload := strings.Repeat("m", 1<<10)
	for _, c := range []struct {
		name  string
		pause time.Duration // between messages
		first int           // it may be cut off after so many messages
		last  int           // it must be cut off after so many; 0: never
	}{
		{"hard", 0, 900, 1024},
		{"soft", 20 * time.Millisecond, 100, 200},
		{"none", 2 * time.Second, 0, 0}, // a slow flow is no slow client
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				ls, fake, stop := serveAll(t, 2, Options{Settings: with(func(s *dispatch.Settings) { s.SubscriberLimit = limit }), Logger: slog.New(slog.NewTextHandler(&log, nil))})
				slow, fast, pub := newTalker(t, ls[0].dial("127.0.0.1")), newTalker(t, ls[0].dial("127.0.0.1")), newTalker(t, ls[1].dial("127.0.0.1"))
				slow.say("SUBSCRIBE x")
				fast.say("SUBSCRIBE x")
				cut, began := 0, time.Now()
				total := max(c.last, 50)
				for i := range total {
					got := pub.say("PUBLISH x " + payload)[0]
					if got == ":1\r\n" && cut == 0 {
						cut = i
					}
					fast.hear()
					time.Sleep(c.pause)
					fake.sleep(c.pause)
					if c.last == 0 {
						slow.hear()
					}
				}
				if took := time.Since(began); took != time.Duration(total)*c.pause {
					t.Errorf("publishing took %v", took)
				}
				if cut < c.first || cut > c.last {
					t.Errorf("cut off after %d messages, want %d to %d", cut, c.first, c.last)
				}
				if logged := strings.Count(log.String(), "too slowly"); logged > 1 || (logged == 1) != (c.last > 0) {
					t.Errorf("logged: %s", log.String())
				}
				if c.last > 0 {
					if b, err := io.ReadAll(slow); err != nil || len(b) > writeChunk {
						t.Errorf("the slow one still had %d bytes, %v", len(b), err)
					}
				}
				stop()
			})
		})
	}
}

// TestLargeMessages: a subscriber that reads every message at once is not slow, even if each is
// larger than the soft limit.
func TestLargeMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) {
			s.SubscriberLimit = output.Limit{Hard: 1 << 20, Soft: 1 << 10, SoftFor: time.Minute}
		})})
		sub, pub := newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.1"))
		sub.say("SUBSCRIBE x")
		text := strings.Repeat("m", 10<<10)
		for range 3 {
			pub.say("PUBLISH x " + text)
			if got := sub.hear(); got != message("x", text) {
				t.Fatalf("%.80q", got)
			}
			time.Sleep(2 * time.Minute)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// TestRepliesLeaveRoomForMessages: a subscriber's own replies never take it beyond its limit, where
// it would be cut off. Its next commands wait until it reads.
func TestRepliesLeaveRoomForMessages(t *testing.T) {
	const room = 1 << 20
	t.Run("soft", func(t *testing.T) {
		testRoomForMessages(t, room, output.Limit{Hard: 4 * room, Soft: room, SoftFor: time.Minute})
	})
	t.Run("hard", func(t *testing.T) { testRoomForMessages(t, room, output.Limit{Hard: 2 * room}) })
}

func testRoomForMessages(t *testing.T, room int64, limit output.Limit) {
	synctest.Test(t, func(t *testing.T) {
		const size = 200 << 10
		l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.SubscriberLimit = limit })})
		n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
		c := newTalker(t, l.dial("127.0.0.1"))
		c.say("HELLO 3", "SUBSCRIBE x")
		const asked = 100
		go fmt.Fprint(c, strings.Repeat("GET big\r\n", asked))
		time.Sleep(time.Second)
		if waiting := n.server.Stats().Unread; waiting < room || waiting > room+2*size {
			t.Errorf("%d bytes wait", waiting)
		}
		for range asked {
			if got := c.hear(); len(got) != size+11 {
				t.Fatalf("a reply of %d bytes: %.60q", len(got), got)
			}
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// TestSubscribersEnd: before a shutdown ends, subscribers get all earlier messages. CLIENT KILL
// does not wait for a client that reads nothing.
func TestSubscribersEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{})
		sub, dead, other := newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.1"))
		sub.say("SUBSCRIBE x")
		dead.say("SUBSCRIBE x")
		other.say("PUBLISH x 1", "PUBLISH x 2")
		synctest.Wait() // both writers write, and nobody reads
		if got := other.say("CLIENT KILL ID 2", "PUBLISH x 3", "CLIENT LIST TYPE pubsub"); got[0] != ":1\r\n" || got[1] != ":1\r\n" || !strings.Contains(got[2], "id=1 ") || strings.Contains(got[2], "id=2 ") {
			t.Errorf("after CLIENT KILL: %q", got)
		}
		synctest.Wait()
		if n := len(n.server.Clients.All()); n != 2 {
			t.Errorf("%d clients are left", n)
		}
		came := make(chan string, 1)
		go func() {
			b, _ := io.ReadAll(sub.r)
			came <- string(b)
		}()
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		if got, want := <-came, message("x", "1")+message("x", "2")+message("x", "3"); got != want {
			t.Errorf("at the end the subscriber had %q", got)
		}
	})
}

func TestReceiveBroadcast(t *testing.T) {
	s := newFake(t, 1, Options{}).nodes[0].server
	for _, m := range []string{"", "p", "p\x01", "p\x01a\x02b", "p\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "z\x01a", "s\x01a\x01b\x01c"} {
		if got := s.ReceiveBroadcast(sender("n2"), []byte(m)); got != nil {
			t.Errorf("%q is answered with %q", m, got)
		}
	}
	if parts, ok := broadcast.SplitParts(s.ReceiveBroadcast(sender("n2"), broadcast.AppendParts([]byte{broadcast.Subscribers}, []byte("a"), nil))); !ok || len(parts) != 2 || broadcast.Number(parts[0]) != 0 {
		t.Errorf("%q, %v", parts, ok)
	}
}

func FuzzReceiveBroadcast(f *testing.F) {
	f.Add(broadcast.AppendParts([]byte{broadcast.Publish}, []byte("channel"), []byte("message")))
	f.Add(broadcast.AppendParts([]byte{broadcast.Channels}, []byte("c*")))
	f.Add(broadcast.AppendParts([]byte{broadcast.ShardSubscribers}, []byte("a"), []byte("b")))
	f.Add([]byte{broadcast.Patterns})
	f.Add(broadcast.Message(broadcast.AllSubscriptions, []byte{1}, []byte("c*"), []byte{2}, []byte{3}, nil, []byte{1}, nil))
	s := newFake(f, 1, Options{}).nodes[0].server
	f.Fuzz(func(t *testing.T, m []byte) {
		answer := s.ReceiveBroadcast(sender("n2"), m)
		if _, ok := broadcast.SplitParts(answer); !ok {
			t.Errorf("%q is answered with %q", m, answer)
		}
		if parts, ok := broadcast.SplitParts(m); ok && !bytes.Equal(broadcast.AppendParts(nil, parts...), m) && !hasLongVarint(m) {
			t.Errorf("%q is parts %q", m, parts)
		}
	})
}

// hasLongVarint reports whether m may have a varint that is longer than necessary.
func hasLongVarint(m []byte) bool {
	return bytes.ContainsFunc(m, func(r rune) bool { return r >= 0x80 })
}

// TestMessageDuringTransaction: no message comes between the replies of one EXEC.
func TestMessageDuringTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, asked = 2 * flushThreshold, 10
		l, n, stop := begin(t, Options{})
		n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
		c := newTalker(t, l.dial("127.0.0.1"))
		c.say("HELLO 3", "SUBSCRIBE x", "MULTI")
		for range asked {
			c.say("GET big", "PING")
		}
		var published atomic.Int32
		n.fault = func(op string, key []byte) error {
			if string(key) == "big" && published.Add(1) <= asked {
				n.server.Hub.Publish(nil, output.Channel, []byte("x"), []byte("hello"))
			}
			return nil
		}
		fmt.Fprint(c, "EXEC\r\n")
		for range asked {
			if got := c.hear(); !strings.HasPrefix(got, ">3") {
				t.Fatalf("a message has %d bytes: %.80q", len(got), got)
			}
		}
		one := fmt.Sprintf("$%d\r\n%s\r\n+PONG\r\n", size, strings.Repeat("v", size))
		if got := c.hear(); got != fmt.Sprintf("*%d\r\n", 2*asked)+strings.Repeat(one, asked) {
			t.Errorf("EXEC has %d bytes: %.80q", len(got), got)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// What a client publishes to itself follows the reply of the command that has published it.
func TestOwnMessageFollowsTheReply(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, _ *talker) {
		const heard = ">3 $7 message $1 x $2 hi"
		a.say("HELLO 3", "SUBSCRIBE x")
		a.send("PUBLISH x hi", "MULTI", "PUBLISH x hi", "UNSUBSCRIBE x", "EXEC", "PING")
		a.hears(":1", heard, "+OK", "+QUEUED", "+QUEUED", "*2 :1 >3 $11 unsubscribe $1 x :0", heard, "+PONG")
		a.say("SUBSCRIBE x")
		a.send(`EVAL "return redis.call('publish', 'x', 'hi') + 1" 0`)
		a.hears(":2", heard)
	})
}

func TestNothingFollowsTheLastReply(t *testing.T) {
	for last, want := range map[string]string{"QUIT": "+OK", "*x": "-ERR Protocol error: invalid multibulk length"} {
		t.Run(last, func(t *testing.T) {
			blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
				a.say("SUBSCRIBE news")
				a.send(last)
				synctest.Wait() // the server is writing the reply
				b.say("PUBLISH news late")
				a.hears(want)
				if rest, err := readReply(a.r); err == nil {
					t.Errorf("%q follows", rest)
				}
			})
		})
	}
}
