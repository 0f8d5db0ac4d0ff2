package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// largeElements is how many elements make a key that takes several steps, under the least --request-memory.
const largeElements = 100

var largeElement = strings.Repeat("v", 100_000)

func withLeastMemory(c *config.Config) { c.RequestMemory = config.MinRequestMemory }

func (s *siteRun) growLarge(key string) {
	for range largeElements {
		s.want("eu1", "RPUSH "+key+" "+largeElement, "")
	}
}

// besideReaders runs action while clients of eu2 and eu3 ask for the length of a list, in every way that there is. Each must
// get one of two lengths, and never the first after the second.
func (s *siteRun) besideReaders(key string, before, after int64, action func()) {
	length := []string{"LLEN", key}
	last := func(replies []any, err error) (any, error) {
		if err != nil {
			return nil, err
		}
		return replies[len(replies)-1], nil
	}
	var ended atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer ended.Store(true)
	for name, read := range map[string]func(*Client) (any, error){
		"alone":       func(c *Client) (any, error) { return c.Do(length...) },
		"as a script": func(c *Client) (any, error) { return c.Do("EVAL", "return redis.call('llen', KEYS[1])", "1", key) },
		"piped":       func(c *Client) (any, error) { return last(c.Pipeline([]string{"INCR", "{" + key + "}piped"}, length)) },
		"in one slot": func(c *Client) (any, error) { return last(c.Transaction([]string{"INCR", "{" + key + "}n"}, length)) },
		"in two":      func(c *Client) (any, error) { return last(c.Transaction([]string{"INCR", "other"}, length)) },
	} {
		for _, node := range []string{"eu2", "eu3"} {
			readers.Go(func() {
				c := s.newClient(node)
				defer c.Close()
				for least := before; !ended.Load(); time.Sleep(5 * time.Millisecond) {
					switch got, err := read(c); {
					case got == after:
						least = after
					case got != least:
						s.t.Errorf("LLEN %s at %s: %v, %v", name, node, got, err)
						return
					}
				}
			})
		}
	}
	action()
}

// No client sees a step of a command on a very large key, and neither does a backup.
func TestLargeKeyChangesAtOnce(t *testing.T) {
	inSite(t, 4, withLeastMemory, func(s *siteRun) {
		s.growLarge("next")
		s.want("eu1", "RPUSH live old", "")
		s.besideReaders("live", 1, largeElements, func() { s.want("eu1", "RENAME next live", "OK") })
		s.besideReaders("live", largeElements, 2, func() { s.want("eu1", "LREM live 98 "+largeElement, "(integer) 98") })
		s.want("eu4", "EXISTS next", "(integer) 0")
	})
}

// awaitIntent waits until a reader of a list has had to wait so long.
func (s *siteRun) awaitIntent(node, key string, wait time.Duration) {
	c := NewClient(s.clientHost, s.Node(node).Addr(), wait)
	defer c.Close()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Millisecond) {
		if _, err := c.Do("LLEN", key); err != nil {
			return
		}
	}
	s.t.Error("no reader has had to wait")
}

// The node of a command on a very large key is killed midway. The others finish the command although nobody asks for its keys,
// and a backup waits for that.
func TestLargeKeyOutlivesItsNode(t *testing.T) {
	for _, c := range []struct {
		grown, command string
		wait           time.Duration // of a reader before the crash: longer than a round trip
		length         int
	}{
		{"next", "RENAME next live", 500 * time.Millisecond, largeElements},
		{"live", "LREM live 97 " + largeElement, 100 * time.Millisecond, 3},
	} {
		inSite(t, 3, withLeastMemory, func(s *siteRun) {
			if c.grown != "live" {
				s.want("eu1", "RPUSH live old", "")
			}
			s.growLarge(c.grown)
			owners, _ := s.ownersAndFallbacks("live")
			leader, other, origin := owners[0], owners[1], owners[2]
			for _, node := range owners[:2] { // so that the steps are slow, and the reads quick
				s.Net.SetDelay(origin, node, 40*time.Millisecond, 40*time.Millisecond)
			}
			var client sync.WaitGroup
			client.Go(func() {
				if got := s.do(origin, c.command); got != "no answer" {
					t.Errorf("%.20s has ended before the crash, with %s", c.command, got)
				}
			})
			s.awaitIntent(leader, "live", c.wait)
			succeed(t, s.Crash(origin, false, 0))
			client.Wait()
			file, err := fetchBackup(s.clientHost, s.Node(other).Addr())
			succeed(t, err)
			if file.jobs["old"] > 0 || file.jobs[largeElement] != c.length {
				t.Errorf("after %.20s, the backup has %d old elements and %d others", c.command, file.jobs["old"], file.jobs[largeElement])
			}
			s.want(other, "KEYS *", "[live]")
			s.want(other, "DBSIZE", "(integer) 1")
			s.want(leader, "LLEN live", fmt.Sprint("(integer) ", c.length))
			succeed(t, s.Start(origin))
			succeed(t, s.AwaitSettled())
			s.want(origin, "LLEN live", fmt.Sprint("(integer) ", c.length))
		})
	}
}

// A transaction renames a very large key, and gives it an expiry. If it uses the keys in any other way, it is refused whole.
func TestLargeKeyIsRenamedInTransaction(t *testing.T) {
	inSite(t, 4, withLeastMemory, func(s *siteRun) {
		multi := func(commands ...string) string {
			var all [][]string
			for _, c := range commands {
				all = append(all, strings.Fields(c))
			}
			return FormatReply(s.client("eu1").Transaction(all...))
		}
		s.growLarge("{live}next")
		s.want("eu1", "RPUSH live old", "")
		for _, later := range []string{"LPOP live", "EXISTS {live}next", "DBSIZE"} {
			if got := multi("INCR runs", "RENAME {live}next live", later); !strings.Contains(got, "--request-memory") {
				t.Errorf("with %s: %s", later, got)
			}
		}
		s.besideReaders("live", 1, largeElements, func() {
			got := multi("INCR runs", "RENAME {live}next live", "EXPIRE live 500", "LLEN live")
			if want := fmt.Sprintf("[(integer) 1 OK (integer) 1 (integer) %d]", largeElements); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
		const script = "redis.call('rename', KEYS[1], KEYS[2]) return redis.call('ttl', KEYS[2]) > 400"
		if got := FormatReply(s.client("eu2").Do("EVAL", script, "2", "live", "last")); got != "(integer) 1" {
			t.Errorf("the script answers %s", got)
		}
		s.want("eu3", "EXISTS {live}next live", "(integer) 0")
		s.want("eu3", "LLEN last", fmt.Sprint("(integer) ", largeElements))
		s.want("eu3", "PERSIST last", "(integer) 1")
	})
}

// DBSIZE counts a large key that its transaction has written, also at a node that does not own it.
func TestLargeKeyIsCountedInTransaction(t *testing.T) {
	inSite(t, 4, withLeastMemory, func(s *siteRun) {
		s.growLarge("live")
		_, others := s.ownersAndFallbacks("live")
		got := FormatReply(s.client(others[0]).Transaction([]string{"LTRIM", "live", "1", "-1"}, []string{"DBSIZE"}, []string{"DEL", "live"}, []string{"DBSIZE"}))
		if want := "[OK (integer) 1 (integer) 1 (integer) 0]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// Each command on a very large key has the keyspace events that it has on a small one.
func TestLargeKeyHasOneEvent(t *testing.T) {
	inSite(t, 3, withLeastMemory, func(s *siteRun) {
		s.growLarge("next")
		s.want("eu1", "CONFIG SET notify-keyspace-events KA", "OK")
		subscriber := s.newClient("eu2")
		defer subscriber.Close()
		_, err := subscriber.Do("PSUBSCRIBE", "__keyspace@0__:*")
		succeed(t, err)
		time.Sleep(time.Second)
		s.want("eu1", "RENAME next live", "OK")
		s.want("eu1", "LREM live 0 "+largeElement, fmt.Sprint("(integer) ", largeElements))
		var heard []string
		for {
			message, err := redis.Strings(redis.ReceiveWithTimeout(subscriber.conn, 5*time.Second))
			if err != nil {
				break
			}
			heard = append(heard, strings.TrimPrefix(message[2], "__keyspace@0__:")+" "+message[3])
		}
		if slices.Sort(heard); !slices.Equal(heard, []string{"live del", "live lrem", "live rename_to", "next rename_from"}) {
			t.Errorf("the events are %q", heard)
		}
	})
}

// The link between two sites is cut during a RENAME. The other site finishes it by itself, and both agree afterwards.
func TestLargeKeyInTwoSites(t *testing.T) {
	inTwoSites(t, withLeastMemory, func(s *siteRun) {
		length := fmt.Sprint("(integer) ", largeElements)
		s.want("eu1", "RPUSH live old", "")
		s.growLarge("next")
		s.await("us1", "LLEN next", length)
		var client sync.WaitGroup
		client.Go(func() { s.want("eu1", "RENAME next live", "OK") })
		s.awaitIntent("us1", "live", 15*time.Millisecond)
		s.cut("us")
		client.Wait()
		s.await("us2", "LLEN live", "(integer) ")
		s.want("us2", "LLEN live", length)
		s.Net.Heal()
		succeed(t, s.AwaitSettled())
		for _, node := range []string{"eu2", "us3"} {
			s.await(node, "EXISTS next", "(integer) 0")
			s.want(node, "LLEN live", length)
		}
	})
}

// A copy for which the disks have no room is given up. Both keys are as before, and can be deleted.
func TestLargeKeyOnFullDisks(t *testing.T) {
	inSite(t, 3, func(c *config.Config) { withLeastMemory(c); withMinFreeDisk(c) }, func(s *siteRun) {
		s.want("eu1", "RPUSH live old", "")
		s.growLarge("next")
		for _, node := range s.Names() {
			s.Node(node).Disk.SetFree(justFull)
		}
		time.Sleep(2 * time.Second)
		s.want("eu1", "RENAME next live", "-")
		s.want("eu2", "LRANGE live 0 -1", "[old]")
		s.want("eu2", "LREM next 98 "+largeElement, "(integer) 98")
		s.want("eu3", "DEL next live", "(integer) 2")
	})
}

// A copy that would fill the disks midway is refused before it replaces anything.
func TestLargeKeyOnDisksThatWouldFill(t *testing.T) {
	inSite(t, 3, func(c *config.Config) { withLeastMemory(c); withMinFreeDisk(c) }, func(s *siteRun) {
		s.want("eu1", "RPUSH live old", "")
		s.growLarge("next")
		for _, node := range s.Names() {
			s.Node(node).Disk.SetFree(stallMinFree + 8<<20)
		}
		time.Sleep(2 * time.Second)
		s.want("eu1", "SET small 1", "OK")
		s.want("eu1", "RENAME next live", "-ERR nothing was stored")
		s.want("eu2", "LRANGE live 0 -1", "[old]")
		s.want("eu3", "LLEN next", fmt.Sprint("(integer) ", largeElements))
	})
}

// A flush that comes while the cluster finishes the copy of a dead node leaves no key, and none closed.
func TestLargeKeyIsFlushedAfterCrash(t *testing.T) {
	inSite(t, 3, withLeastMemory, func(s *siteRun) {
		s.want("eu1", "RPUSH live old", "")
		s.growLarge("next")
		owners, _ := s.ownersAndFallbacks("live")
		leader, origin := owners[0], owners[2]
		for _, node := range owners[:2] {
			s.Net.SetDelay(origin, node, 40*time.Millisecond, 40*time.Millisecond)
		}
		var client sync.WaitGroup
		client.Go(func() { s.want(origin, "RENAME next live", "no answer") })
		s.awaitPendingIntents(leader, 2)
		succeed(t, s.Crash(origin, false, 0))
		client.Wait()
		s.await(leader, "FLUSHDB", "OK")
		s.want(leader, "EXISTS next live", "(integer) 0")
		s.want(leader, "RPUSH live new", "(integer) 1")
		s.want(leader, "KEYS *", "[live]")
	})
}
