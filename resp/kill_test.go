package resp

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/session"
)

// slowWrites makes each write of a node take that long, and counts those that have ended.
func slowWrites(n *fakeNode, d time.Duration) *atomic.Int64 {
	writes := new(atomic.Int64)
	n.fault = func(op string, _ []byte) error {
		if op == "write" {
			time.Sleep(d)
			writes.Add(1)
		}
		return nil
	}
	return writes
}

// Once the command that has ended a connection is answered, that client writes nothing more.
func TestKilledClientWritesNoMore(t *testing.T) {
	t.Parallel()
	const repeats = 200 // more than the writes of a batch, which may commit together
	for _, kill := range []string{"CLIENT KILL USER victim", "ACL DELUSER victim"} {
		for name, commands := range map[string]string{
			"single keys":  "INCR k",
			"several keys": "MSET a 1 b 2",
			"transactions": "MULTI\r\nINCR k\r\nEXEC",
			"scripts":      `EVAL "redis.call('INCR','k')" 1 k`,
			"lone scripts": `EVAL "redis.call('PING') redis.call('INCR','k')" 1 k`,
			"pops":         "RPUSH l x\r\nBLPOP l 0",
			"paused":       "CLIENT PAUSE 1000 WRITE\r\nINCR k",
		} {
			t.Run(kill+"/"+name, func(t *testing.T) {
				blocked(t, func(t *testing.T, n *fakeNode, victim, killer *talker) {
					killer.asks("ACL SETUSER victim on nopass ~* +@all", "+OK")
					victim.asks("AUTH victim x", "+OK")
					writes := slowWrites(n, time.Millisecond)
					go victim.Write([]byte("CLIENT REPLY OFF\r\n" + strings.Repeat(commands+"\r\n", repeats)))
					time.Sleep(10 * time.Millisecond)
					killer.asks(kill, ":1")
					then := writes.Load()
					if time.Sleep(time.Hour); writes.Load() != then || then >= repeats || (then == 0) != (name == "paused") {
						t.Errorf("%d writes before the reply, and %d in the end", then, writes.Load())
					}
				})
			})
		}
	}
}

// A blocked client that a pause has held back takes nothing when it is killed.
func TestKilledWhileBlockedAndPaused(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, victim, killer *talker) {
		var writes atomic.Int64
		victim.send("BLMOVE from to LEFT LEFT 0")
		synctest.Wait()
		n.fault = func(op string, _ []byte) error {
			if op == "write" {
				n.server.Pause.Begin(time.Now(), time.Second, false)
				writes.Add(1)
			}
			return nil
		}
		killer.asks("RPUSH from x", ":1")
		synctest.Wait()
		before := writes.Load()
		killer.asks("CLIENT KILL ID 1", ":1")
		if time.Sleep(time.Hour); writes.Load() != before {
			t.Errorf("the client has made %d writes", writes.Load()-before)
		}
		killer.asks("LLEN from", ":1")
	})
}

// CLIENT KILL gives up waiting for a slow command. The commands behind that one still do not run.
func TestKillWaitsForALimitedTime(t *testing.T) {
	for _, next := range []string{"MSET a 1 b 2", "BLPOP l 0", `EVAL "redis.call('INCR','k')" 1 k`} {
		t.Run(next, func(t *testing.T) {
			blocked(t, func(t *testing.T, n *fakeNode, victim, killer *talker) {
				writes, began := slowWrites(n, time.Minute), time.Now()
				victim.send("RPUSH l x\r\n" + next)
				synctest.Wait()
				killer.asks("CLIENT KILL ID 1", ":1")
				killer.asks("CLIENT KILL ID 1", ":0")
				if took := time.Since(began); took != session.MaxKillWait {
					t.Errorf("the replies took %v", took)
				}
				if time.Sleep(time.Hour); writes.Load() != 1 {
					t.Errorf("%d writes, and only one had begun", writes.Load())
				}
			})
		})
	}
}
