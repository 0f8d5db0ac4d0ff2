package resp

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// send sends inline commands.
func (c *talker) send(lines ...string) {
	c.t.Helper()
	if _, err := fmt.Fprint(c, strings.Join(lines, "\r\n")+"\r\n"); err != nil {
		c.t.Fatal(err)
	}
}

// hears checks the next replies.
func (c *talker) hears(want ...string) {
	c.t.Helper()
	for _, w := range want {
		got, err := readReply(c.r)
		if got = strings.Join(strings.Fields(got), " "); got != w || err != nil {
			c.t.Errorf("heard %q, %v, want %q", got, err, w)
		}
	}
}

func (c *talker) asks(line, want string) {
	c.t.Helper()
	c.send(line)
	c.hears(want)
}

// blocked runs a test with a server and two clients, in virtual time.
func blocked(t *testing.T, test func(t *testing.T, n *fakeNode, a, b *talker)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{Now: time.Now})
		n.wall = true
		a, b := newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.1"))
		test(t, n, a, b)
		a.Close()
		b.Close()
		if err := stop(); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * leaveDelay)
		synctest.Wait()
		if n.leaderSide.HasWaiters() || n.server.Stats().Waiting != 0 {
			t.Error("somebody still waits")
		}
	})
}

// A client waits for its element, and the commands behind wait for it.
func TestBlocked(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, b *talker) {
		a.send("SET k 1", "BLPOP l m 0", "INCR k")
		a.hears("+OK")
		synctest.Wait()
		a.send("INCR k")
		synctest.Wait()
		b.asks("GET k", "$1 1")
		if got := n.server.Stats().Waiting; got != 1 {
			t.Errorf("%d clients wait", got)
		}
		b.asks("RPUSH m x y", ":2")
		a.hears("*2 $1 m $1 x", ":2", ":3")
		b.asks("BLMPOP 0 2 l m LEFT COUNT 5", "*2 $1 m *1 $1 y")
		b.asks("LLEN m", ":0")
	})
}

// A key that gets another type while a client waits does not end the wait.
func TestBlockedBesideAnotherType(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
		a.send("BLPOP l m 0")
		synctest.Wait()
		b.asks("SET l text", "+OK")
		b.asks("RPUSH m x", ":1")
		a.hears("*2 $1 m $1 x")
	})
}

// A client that is held back behind an earlier one does not time out while the list has an element
// for it.
func TestHeldClientOutlastsItsTimeout(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, b *talker) {
		slow := &waitq.Client{Ticket: n.NewTicket(), Wake: func(int) {}, Places: []waitq.Place{
			{Key: waitq.Key{Slot: ring.Slot([]byte("l")), Name: "l"}, Want: waitq.Want{Kind: version.List, Most: 1}},
		}}
		n.Join(slow, []int{0}, false)
		b.asks("RPUSH l x y", ":2")
		a.send("BLPOP l 0.01")
		time.Sleep(maxTurnWait / 2)
		<-n.Leave(slow, false)
		a.hears("*2 $1 l $1 x")
	})
}

func TestBlockedFor(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, _ *talker) {
		for _, line := range []string{"BLPOP l 1.5", "BRPOP l 1.5", "BLMOVE l m LEFT LEFT 1.5", "BRPOPLPUSH l m 1.5", "BLMPOP 1.5 1 l LEFT"} {
			began := time.Now()
			a.asks(line, "*-1")
			if took := time.Since(began); took != 1500*time.Millisecond+leaveDelay {
				t.Errorf("%s took %v", line, took)
			}
		}
		a.asks("PING", "+PONG")
	})
}

// Among many waiting clients, long timeouts end together: never early, and less than timerSlack late.
func TestTimeoutsAreCoalesced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(30 * time.Millisecond)
		for _, c := range []struct {
			timeout, want time.Duration
			others        int64
		}{
			{2 * time.Second, 2070 * time.Millisecond, minCoalescing},
			{2070 * time.Millisecond, 2070 * time.Millisecond, minCoalescing},
			{2 * time.Second, 2 * time.Second, minCoalescing - 1},
			{time.Second / 2, time.Second / 2, 1000},
		} {
			var w blockedClient
			if w.setTimeout(c.timeout, c.others); time.Until(w.deadline) != c.want {
				t.Errorf("a timeout of %v among %d others ends after %v, want %v", c.timeout, c.others, time.Until(w.deadline), c.want)
			}
		}
	})
}

// A worker that comes again right after a coalesced timeout shares its probe, and still finds
// what is there, or comes later.
func TestIdleWorkerMissesNothing(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, b *talker) {
		n.server.Counters.Waiting.Add(minCoalescing)
		defer n.server.Counters.Waiting.Add(-minCoalescing)
		a.asks("BLPOP high low 1", "*-1")
		b.asks("RPUSH low x", ":1")
		b.asks("RPUSH high y", ":1")
		a.asks("BLPOP high low 1", "*2 $4 high $1 y")
		a.asks("BLPOP high 1", "*-1")
		a.send("BLPOP high 1")
		time.Sleep(time.Second / 2)
		b.asks("RPUSH high z", ":1")
		a.hears("*2 $4 high $1 z")
		b.asks("SET high v", "+OK")
		a.asks("BLPOP high 1", "-WRONGTYPE Operation against a key holding the wrong kind of value")
	})
}

func TestFlushEndsTheWaitOfAGroup(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
		for _, flush := range []string{"FLUSHDB", "FLUSHALL"} {
			b.asks("XGROUP CREATE s g $ MKSTREAM", "+OK")
			a.send("XREADGROUP GROUP g c BLOCK 0 STREAMS s >")
			synctest.Wait()
			b.asks(flush, "+OK")
			a.hears("-UNBLOCKED the stream key no longer exists")
		}
	})
}

// What is pushed after a client has timed out is left for its next command.
func TestPushAfterTimeout(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
		a.asks("BLPOP l 1", "*-1")
		b.asks("RPUSH l x y", ":2")
		a.asks("BLPOP l 1", "*2 $1 l $1 x")
		a.send("BLPOP m l n 1")
		a.hears("*2 $1 l $1 y")
		a.send("BLPOP m l n 1")
		synctest.Wait()
		b.asks("RPUSH l z", ":1")
		a.hears("*2 $1 l $1 z")
		b.asks("RPUSH m x y", ":2")
		a.asks("BLPOP m 1", "*2 $1 m $1 x")
	})
}

// CLIENT UNBLOCK ends the waiting, and nothing else.
func TestUnblock(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
		for how, want := range map[string]string{"": "*-1", " TIMEOUT": "*-1", " ERROR": "-" + string(errUnblocked)} {
			a.asks("CLIENT ID", ":1")
			b.asks("CLIENT UNBLOCK 1"+how, ":0")
			a.send("BLPOP l 0", "PING")
			synctest.Wait()
			b.send("CLIENT LIST ID 1")
			if got, _ := readReply(b.r); !strings.Contains(got, " flags=b ") || !strings.Contains(got, " cmd=blpop ") {
				t.Errorf("the client is shown as %q", got)
			}
			b.asks("CLIENT UNBLOCK 1"+how, ":1")
			a.hears(want, "+PONG")
		}
	})
}

// Nothing is taken for a client that has left, or was killed.
func TestBlockedAndGone(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, b *talker) {
		a.send("BLPOP l 0", "INCR k")
		synctest.Wait()
		a.Close()
		synctest.Wait()
		b.asks("RPUSH l x", ":1")
		b.asks("LLEN l", ":1")
		b.asks("GET k", "$-1")
	})
}

func TestBlockedAndKilled(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, b *talker) {
		a.send("BLPOP l 0")
		synctest.Wait()
		b.asks("CLIENT KILL ID 1", ":1")
		b.asks("RPUSH l x", ":1")
		b.asks("LLEN l", ":1")
		if rest, err := io.ReadAll(a.r); len(rest) > 0 || err != nil {
			t.Errorf("the client got %q, %v", rest, err)
		}
	})
}

// A shutdown does not wait for blocked clients, and sends them no reply.
func TestBlockedAtShutdown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, _, stop := begin(t, Options{Now: time.Now})
		a := newTalker(t, l.dial("127.0.0.1"))
		a.send("BLPOP l 0")
		time.Sleep(time.Minute)
		began := time.Now()
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > activeWindow {
			t.Errorf("the stop took %v", took)
		}
		if rest, err := io.ReadAll(a.r); len(rest) > 0 || err != nil {
			t.Errorf("the client got %q, %v", rest, err)
		}
	})
}

// In a transaction no command blocks.
func TestBlockedInMulti(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
		b.send("BLPOP {l}1 0")
		synctest.Wait()
		a.send("MULTI", "BLPOP {l}1 0", "BLPOP {l}1 x", "RPUSH {l}2 x y", "BRPOP {l}1 {l}2 0", "BLMOVE {l}2 {l}3 LEFT LEFT 0", "BLPOP one two three 0", "EXEC")
		a.hears("+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED",
			"*6 *-1 -ERR timeout is not a float or out of range :2 *2 $4 {l}2 $1 y $1 x *-1")
	})
}

// A client that sends much behind the command that it waits for is served all the same.
func TestBlockedWithPendingInput(t *testing.T) {
	blocked(t, func(t *testing.T, _ *fakeNode, a, b *talker) {
		value := strings.Repeat("v", 32<<10)
		const sets = 64
		go func() {
			a.send("BLPOP l 0")
			for range sets {
				a.send("SET k " + value)
			}
		}()
		time.Sleep(time.Second)
		b.asks("RPUSH l x", ":1")
		a.hears("*2 $1 l $1 x")
		for range sets {
			a.hears("+OK")
		}
	})
}

// A paused client counts as blocked. One that was blocked before gets its element after the pause.
func TestPausedClientsAreBlocked(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, b *talker) {
		b.asks("CLIENT PAUSE 5000 WRITE", "+OK")
		a.send("SET k v PX 100")
		synctest.Wait()
		if list := b.say("CLIENT LIST")[0]; n.server.Stats().Waiting != 1 || !strings.Contains(list, "flags=b") {
			t.Errorf("%d clients are blocked: %s", n.server.Stats().Waiting, list)
		}
		a.hears("+OK")
		a.asks("PTTL k", ":100")

		a.send("BLPOP l 0")
		synctest.Wait()
		n.server.Pause.Begin(time.Now(), time.Second, false)
		n.server.Clients.Get(1).Blocked.Load().Wake(session.NotUnblocked)
		time.Sleep(2 * leaveDelay)
		if n.leaderSide.HasWaiters() {
			t.Error("a paused client holds back those of other nodes")
		}
		b.asks("RPUSH l x", ":1")
		a.hears("*2 $1 l $1 x")
	})
}

// A job goes back if its client hangs up during the pop. A client that has only finished sending gets the job.
func TestHangUpDuringPop(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells whether a reply has arrived")
	}
	for _, reads := range []bool{false, true} {
		n := newFake(t, 1, Options{}).nodes[0]
		n.do(n.client(), words("RPUSH jobs a b"))
		popping, hungUp := make(chan struct{}), make(chan struct{})
		pause := sync.OnceFunc(func() { close(popping); <-hungUp })
		n.fault = func(string, []byte) error { pause(); return nil }
		c, want := dialTCP(t, n)(), "a b"
		c.send("BLPOP jobs 0")
		if <-popping; reads {
			c.Conn.(*net.TCPConn).CloseWrite()
		} else {
			c.Close()
		}
		for !output.HungUp(n.server.Clients.All()[0].Socket) {
			time.Sleep(time.Millisecond)
		}
		if close(hungUp); reads {
			c.hears("*2 $4 jobs $1 a")
			want = "b"
		}
		for len(n.server.Clients.All()) > 0 {
			time.Sleep(time.Millisecond)
		}
		if got := strings.Join(bulks(n.do(n.client(), words("LRANGE jobs 0 -1"))), " "); got != want {
			t.Errorf("the queue has %q, want %q", got, want)
		}
	}
}
