package resp

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// inCluster runs a test in virtual time, with three nodes and a client at each.
func inCluster(t *testing.T, test func(t *testing.T, c *fakeCluster, at []*talker)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ls, c, stop := serveAll(t, 3, Options{Now: time.Now})
		defer stop()
		c.wall = true
		var at []*talker
		for i, l := range ls {
			c.nodes[i].owner = func(uint16, command.Class) string { return c.nodes[i].name } // each runs its own clients' commands
			at = append(at, newTalker(t, l.dial("127.0.0."+string(rune('1'+i)))))
			at[i].asks("PING", "+PONG")
		}
		test(t, c, at)
	})
}

func (c *talker) asksInVain(line, prefix string) {
	c.t.Helper()
	if got := c.say(line)[0]; !strings.HasPrefix(got, prefix) {
		c.t.Errorf("%s: heard %q, want %q", line, got, prefix)
	}
}

func (c *talker) isKilled() {
	c.t.Helper()
	if rest, err := io.ReadAll(c.r); len(rest) > 0 || err != nil {
		c.t.Errorf("a killed client has heard %q, %v", rest, err)
	}
}

func TestKillReachesAllNodes(t *testing.T) {
	inCluster(t, func(t *testing.T, c *fakeCluster, at []*talker) {
		writes := slowWrites(c.nodes[1], time.Second).Load
		at[1].send("SET k v")
		synctest.Wait()
		at[0].asks("CLIENT KILL TYPE pubsub", ":0")
		at[0].asks("CLIENT KILL USER default", ":2")
		if writes() != 1 {
			t.Error("the reply has come before the end of a killed client's write")
		}
		at[1].isKilled()
		at[2].isKilled()
	})
}

func TestKillOfOneConnection(t *testing.T) {
	inCluster(t, func(t *testing.T, _ *fakeCluster, at []*talker) {
		at[0].asks("CLIENT KILL ID 1", ":0") // which each of the clients has
		at[0].asks("CLIENT KILL 127.0.0.9:50000", "-ERR No such client")
		at[0].asks("CLIENT KILL 127.0.0.2:50000", "+OK")
		at[1].isKilled()
		at[2].asks("PING", "+PONG")
	})
}

func TestOrdersWithASilentMember(t *testing.T) {
	inCluster(t, func(t *testing.T, c *fakeCluster, at []*talker) {
		c.nodes[2].silent.Store(true)
		at[0].asksInVain("CLIENT PAUSE 1000", "-NOQUORUM no client was paused, because n3 cannot be reached")
		if c.nodes[0].server.Pause.Active() || c.nodes[1].server.Pause.Active() {
			t.Error("the refused pause has begun")
		}
		const unconfirmed = " has acted at the nodes that answer, but there is no confirmation from n3"
		at[0].asksInVain("CLIENT UNPAUSE", "-UNCERTAIN CLIENT UNPAUSE"+unconfirmed)
		at[0].asksInVain("CLIENT KILL USER default", "-UNCERTAIN CLIENT KILL"+unconfirmed)
		at[1].isKilled()
	})
}

// No write ends between the reply to CLIENT PAUSE and CLIENT UNPAUSE, at whichever nodes these are sent.
func TestPauseFreezesAllNodes(t *testing.T) {
	for name, commands := range map[string]string{
		"single keys": "INCR k", "several keys": "MSET a 1 b 2", "transactions": "MULTI\r\nINCR k\r\nEXEC",
		"scripts": `EVAL "redis.call('INCR','k')" 1 k`, "pops": "RPUSH l x\r\nBLPOP l 0",
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *fakeCluster, at []*talker) {
				writes := slowWrites(c.nodes[1], 10*time.Millisecond).Load
				at[1].send("CLIENT REPLY OFF", commands)
				synctest.Wait()
				at[0].asks("CLIENT PAUSE 100000 WRITE", "+OK")
				frozen := writes()
				at[1].send(commands)
				if time.Sleep(time.Minute); frozen == 0 || writes() != frozen {
					t.Errorf("%d writes before the reply, and %d during the pause", frozen, writes()-frozen)
				}
				at[2].asks("CLIENT UNPAUSE", "+OK")
				if time.Sleep(time.Second); writes() == frozen {
					t.Error("the writes do not go on")
				}
			})
		})
	}
}

// A client that does not read holds up no CLIENT PAUSE, and writes nothing when it reads on during the pause.
func TestPauseBesideAClientThatDoesNotRead(t *testing.T) {
	const gets = "GET big\r\nGET big\r\nGET big\r\nGET big\r\n"
	for name, tc := range map[string]struct {
		pipeline string
		isDone   bool // all its writes come before the replies that wait
	}{
		"single keys":        {strings.Repeat("GET big\r\nINCR k\r\n", 4), true},
		"in a transaction":   {"MULTI\r\nPING\r\nINCR k\r\n" + gets + "EXEC", true},
		"after a message":    {"INCR k\r\nPUBLISH c m\r\n" + gets, true},
		"before a pop":       {"RPUSH l x\r\n" + gets + "BLPOP l 0", false},
		"before a rename":    {"INCR k\r\n" + gets + "RENAME k l", false},
		"before a script":    {"INCR k\r\n" + gets + `EVAL "redis.call('INCR','l')" 1 l`, false},
		"before an EXEC":     {"WATCH w\r\nINCR k\r\n" + gets + "MULTI\r\nINCR l\r\nEXEC", false},
		"before later calls": {"INCR k\r\n" + gets + "DBSIZE\r\nINCR l", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l, n, stop := begin(t, Options{Now: time.Now, Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit = minShare })})
				defer stop()
				n.do(n.client(), words("SET big "+strings.Repeat("v", 2*minShare)))
				writes := slowWrites(n, time.Millisecond).Load
				slow, operator := newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.2"))
				defer slow.Close()
				slow.send(tc.pipeline)
				time.Sleep(time.Second)
				operator.asks("CLIENT PAUSE 100000 WRITE", "+OK")
				frozen := writes()
				var heard bytes.Buffer
				slow.SetReadDeadline(time.Now().Add(time.Second))
				heard.ReadFrom(slow.r) // until the deadline
				if frozen == 0 || writes() != frozen {
					t.Errorf("%d writes before the reply, and %d during the pause", frozen, writes()-frozen)
				}
				if heard.Len() < 4*2*minShare {
					t.Errorf("only %d bytes of replies have come during the pause", heard.Len())
				}
				operator.asks("CLIENT UNPAUSE", "+OK")
				if time.Sleep(time.Second); (writes() == frozen) != tc.isDone {
					t.Errorf("%d writes after the pause", writes()-frozen)
				}
			})
		})
	}
}

// A command that has begun, and has writes left behind unread replies, is still in flight.
func TestPauseWaitsForAWriteBehindUnreadReplies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{Now: time.Now, Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit = minShare })})
		defer stop()
		n.do(n.client(), words("SET big "+strings.Repeat("v", 2*minShare)))
		slow := newTalker(t, l.dial("127.0.0.1"))
		defer slow.Close()
		slow.send("MULTI", "GET big", "GET big", "GET big", "PUBLISH c m", "EXEC")
		time.Sleep(time.Second)
		newTalker(t, l.dial("127.0.0.2")).asksInVain("CLIENT PAUSE 100000 WRITE", "-UNCERTAIN the pause has begun")
	})
}

// A restart does not end the cluster's pause, so an operator has to get through to CLIENT UNPAUSE.
func TestPauseLetsAnOperatorLogIn(t *testing.T) {
	inCluster(t, func(t *testing.T, _ *fakeCluster, at []*talker) {
		at[0].asks("CLIENT PAUSE 100000 ALL", "+OK")
		began := time.Now()
		at[1].asks("AUTH default any", "+OK")
		at[2].asksInVain("HELLO 2 AUTH default any", "*")
		at[1].asks("CLIENT UNPAUSE", "+OK")
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("the logins have waited for %v", waited)
		}
	})
}

// CLIENT PAUSE waits only for writes, and says so if one does not end.
func TestPauseBesideSlowCommands(t *testing.T) {
	inCluster(t, func(t *testing.T, c *fakeCluster, at []*talker) {
		for _, n := range c.nodes {
			n.fault = func(string, []byte) error { time.Sleep(time.Minute); return nil }
		}
		at[1].send("GET other")
		synctest.Wait()
		at[0].asks("CLIENT PAUSE 100000 ALL", "+OK")
		at[2].asks("CLIENT PAUSE 100000 ALL", "+OK") // as a cluster client repeats it
		at[0].asks("CLIENT UNPAUSE", "+OK")
		at[2].send("SET k v")
		synctest.Wait()
		at[0].asksInVain("CLIENT PAUSE 100000 WRITE", "-UNCERTAIN the pause has begun, but keys may still change, because there is no confirmation from n3")
		at[1].hears("$-1")
		at[2].hears("+OK")
	})
}
