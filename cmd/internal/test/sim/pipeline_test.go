package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/storage/testenv"
)

// This file tests the transactions that no client asks for: joined pipelines, and reads under locks.

// pipeline sends the commands of a text, which ";" separates, once for each of n numbers, which replace the # in it.
func pipeline(client *Client, n int, text string) (replies []string, _ error) {
	var commands [][]string
	for i := range n {
		for command := range strings.SplitSeq(strings.ReplaceAll(text, "#", fmt.Sprint(i)), ";") {
			commands = append(commands, strings.Fields(command))
		}
	}
	values, err := client.Pipeline(commands...)
	for _, v := range values {
		replies = append(replies, FormatReply(v, nil))
	}
	return replies, err
}

// total adds up a field of INFO.
func (s *siteRun) total(field string, nodes ...string) (sum int) {
	for _, node := range nodes {
		n, err := infoNumber(s.client(node), "dynaring_"+field)
		succeed(s.t, err)
		sum += n
	}
	return sum
}

// keepSending has a new client repeat a pipeline until the result is called. That returns the longest wait.
func (s *siteRun) keepSending(node string, n int, text string) (stop func() time.Duration) {
	client, stopped := s.newClient(node), make(chan struct{})
	var running sync.WaitGroup
	var longest time.Duration
	running.Go(func() {
		defer client.Close()
		for {
			began := time.Now()
			replies, err := pipeline(client, n, text)
			longest = max(longest, time.Since(began))
			if err != nil || slices.ContainsFunc(replies, isError) {
				s.t.Errorf("%s at %s: %v, %v", text, node, replies, err)
				return
			}
			select {
			case <-stopped:
				return
			default:
			}
		}
	})
	return func() time.Duration {
		close(stopped)
		running.Wait()
		return longest
	}
}

func isError(reply string) bool { return strings.HasPrefix(reply, "-") }

// randomCommands are what random pipelines consist of. @ is the prefix of all keys and channels, and each ? a new digit.
var randomCommands = []string{
	"SET @s? ?", "GET @s?", "INCR @s?", "APPEND @s? x", "MGET @s? @s? @s?", "EXISTS @s? @l?", "DEL @s? @l?", "MSET @s? ? @s? ?", "GET @never",
	"RPUSH @l? ?", "LPOP @l?", "LRANGE @l? 0 -1", "LTRIM @l? 1 -1", "ZINCRBY @z? 1 m", "EXPIRE @z? 600", "LPOP @s?", "SET @s?", "NOSUCH",
	"PING", "ECHO ?", "SELECT 0", "SELECT 1", "PUBLISH @news ?", "RENAME @s? @s?",
	"MULTI;INCR @s?;RPUSH @l? ?;EXEC", "MULTI;GET @s?;PUBLISH @news ?;LPOP @s?;EXEC", "MULTI;EXEC", "MULTI;NOSUCH;EXEC", "MULTI;INCR @s?;DISCARD",
	"MULTI;SELECT 1;INCR @s?;EXEC", "WATCH @s?;MULTI;INCR @s?;EXEC",
	"EVAL return(redis.call('INCR',KEYS[1])) 1 @s?",
	"EVAL return(redis.call('APPEND',ARGV[1],'u')) 0 @s?",
	"EVAL redis.call('PUBLISH',ARGV[1],redis.call('RPUSH',KEYS[1],1)) 1 @l? @news",
	"EVAL redis.call('RPUSH',KEYS[1],1)error('!') 1 @l?",
}

// drawPipeline uses only some kinds of commands, so that many pipelines have none that ends a batch.
func drawPipeline(rng *rand.Rand) string {
	var kinds, commands []string
	for range 8 {
		kinds = append(kinds, randomCommands[rng.IntN(len(randomCommands))])
	}
	for range 1 + rng.IntN(60) {
		command := kinds[rng.IntN(len(kinds))]
		for strings.Contains(command, "?") {
			command = strings.Replace(command, "?", fmt.Sprint(rng.IntN(6)), 1)
		}
		commands = append(commands, command)
	}
	return strings.Join(commands, ";")
}

// A pipeline has the replies and messages of the same commands sent one by one (invariant: pipeline order).
func TestPipelineEqualsOneByOne(t *testing.T) {
	testenv.Medium(t)
	orders := []string{config.OrderSlot, config.OrderSlotOnly, config.OrderStrict}
	for _, seed := range chosenSeeds([]uint64{3, 4, 5, 6}) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			o := Options{Seed: seed, Configure: func(_ string, cfg *config.Config) { cfg.PipelineOrder = orders[seed%3] }}
			inSiteWith(t, 5-2*int(seed%2), o, func(s *siteRun) {
				rng, together, singly := rand.New(rand.NewPCG(seed, 31)), s.client("eu1"), s.client("eu2")
				subscribers := [2]*tracker{newTracker(s.t, s.Cluster, "eu3"), newTracker(s.t, s.Cluster, "eu3")}
				subscribers[0].do("SUBSCRIBE a:news")
				subscribers[1].do("SUBSCRIBE b:news")
				for range 40 {
					text := drawPipeline(rng)
					got, err := pipeline(together, 1, strings.ReplaceAll(text, "@", "a:"))
					succeed(s.t, err)
					var want []string
					for command := range strings.SplitSeq(strings.ReplaceAll(text, "@", "b:"), ";") {
						reply, err := pipeline(singly, 1, command)
						succeed(s.t, err)
						want = append(want, reply...)
					}
					time.Sleep(10 * maxDelay)
					got, want = append(got, subscribers[0].takeMessages()...), append(want, subscribers[1].takeMessages()...)
					if !slices.Equal(got, want) {
						s.t.Fatalf("%s\npipelined  %q\none by one %q", text, got, want)
					}
				}
				if joined := s.total("joined_pipelines", "eu1"); joined == 0 {
					s.t.Error("no pipeline was joined")
				}
			})
		})
	}
}

const chain = "SADD queues #;RPUSH mail #"

// A chain that is too large for one transaction runs in parts, and each command once.
func TestJoinedPipelineMeetsNoLimit(t *testing.T) {
	large := strings.Repeat("v", 1<<20)
	for name, c := range map[string]struct {
		configure func(*config.Config)
		text      string
		joins     int // at least
	}{
		"size of a commit":   {func(cfg *config.Config) { cfg.WholeLimit = 1 << 20 }, chain + large[:100<<10], 0},
		"large replies":      {nil, chain + ";GET {mail}large", 0},
		"replies of scripts": {nil, chain + ";EVAL return(redis.call('GET',KEYS[1])) 1 {mail}large", 2},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, 3, c.configure, func(s *siteRun) {
				s.want("eu1", "SET {mail}large "+large, "OK")
				replies, err := pipeline(s.client("eu1"), 16, c.text)
				if joined := s.total("joined_pipelines", "eu1"); err != nil || slices.ContainsFunc(replies, isError) || joined < c.joins {
					s.t.Errorf("it has taken %d joins: %.100q, %v", joined, replies, err)
				}
				s.want("eu1", "LLEN mail", "(integer) 16")
			})
		})
	}
}

// Full disks refuse a chain about as quickly as commands that need not wait for each other, and still run what adds no data.
func TestFullDisksRefuseAChainQuickly(t *testing.T) {
	inSite(t, 3, withMinFreeDisk, func(s *siteRun) {
		s.want("eu1", "SET old 1", "OK")
		succeed(s.t, s.AwaitSettled())
		for _, node := range s.Names() {
			defer s.fillDisk(node)()
		}
		time.Sleep(2 * time.Second)
		timed := func(text string) ([]string, time.Duration) {
			began := time.Now()
			replies, err := pipeline(s.client("eu1"), 1, strings.Repeat(text+";", 25)+"GET old;DEL old")
			succeed(s.t, err)
			return replies, time.Since(began)
		}
		replies, chained := timed(chain)
		_, apart := timed("SADD queues #;SADD mail #")
		isRefused := func(reply string) bool { return strings.Contains(reply, "disk full") }
		if rest := slices.DeleteFunc(replies, isRefused); !slices.Equal(rest, []string{"1", "(integer) 1"}) {
			s.t.Errorf("the replies besides the refusals are %q", rest)
		}
		if chained > 3*apart {
			s.t.Errorf("the chain takes %v, and the other pipeline %v", chained, apart)
		}
	})
}

// ledBy returns n keys that a node leads, each in a slot of its own.
func (s *siteRun) ledBy(node string, n int) (keys []string) {
	for tag := 0; len(keys) < n; tag++ {
		key := fmt.Sprintf("{%d}", tag)
		if owners, _ := s.ownersAndFallbacks(key); owners[0] == node {
			keys = append(keys, key)
		}
	}
	return keys
}

// The implicit locks of a node that freezes hold up the others for less than the manual's twice --timeout.
func TestFrozenNodeLosesImplicitLocks(t *testing.T) {
	for name, text := range map[string]string{"pipeline": "SADD @0 #;RPUSH @1 #;LPOP @1", "read": "MGET @0n @1n @2n"} {
		t.Run(name, func(t *testing.T) {
			inSite(t, 3, nil, func(s *siteRun) {
				succeed(s.t, s.AwaitSettled())
				keys := s.ledBy("eu1", 3)
				text := strings.NewReplacer("@0", keys[0], "@1", keys[1], "@2", keys[2]).Replace(text)
				var longest time.Duration
				for try := 0; longest < silenceNoticed/4; try++ { // until the freeze has met the locks
					if try == 10 {
						s.t.Fatal("no write has waited for a lock")
					}
					var writers []func() time.Duration
					for _, key := range keys {
						writers = append(writers, s.keepSending("eu1", 1, "INCR "+key+"n"))
					}
					victim := s.newClient("eu3")
					var frozen sync.WaitGroup
					end := time.Now().Add(time.Second)
					frozen.Go(func() {
						for time.Now().Before(end) {
							_, _ = pipeline(victim, 8, text) // it may be uncertain
						}
					})
					time.Sleep(time.Second / 2)
					s.mustFault(s.t, "freeze eu3")
					time.Sleep(time.Second)
					for _, stop := range writers {
						longest = max(longest, stop())
					}
					s.mustFault(s.t, "thaw eu3")
					frozen.Wait()
					victim.Close()
					succeed(s.t, s.AwaitSettled())
				}
				if longest > silenceNoticed {
					s.t.Errorf("a write has waited for %v", longest)
				}
			})
		})
	}
}

// A read of several slots needs no lock beside one hot key. Beside several, more readers take hardly longer than one.
func TestReadersDoNotExcludeEachOther(t *testing.T) {
	for _, c := range []struct{ read, write string }{
		{"MGET a b c d", "INCR @"}, {"EXISTS a b c d", "INCR @"}, {"SINTER a b c d", "SADD @ x;SREM @ x"}, {"SUNION a b c d", "SADD @ x;SREM @ x"},
	} {
		t.Run(c.read, func(t *testing.T) {
			inSite(t, 3, nil, func(s *siteRun) {
				succeed(s.t, s.AwaitSettled())
				slowest := func(readers int) (longest time.Duration) {
					var stops []func() time.Duration
					for range readers {
						stops = append(stops, s.keepSending("eu1", 1, c.read))
					}
					time.Sleep(200 * maxDelay)
					for _, stop := range stops {
						longest = max(longest, stop())
					}
					return longest
				}
				heat := func(key string) func() time.Duration {
					return s.keepSending("eu2", 1, strings.ReplaceAll(c.write, "@", key))
				}
				defer heat("a")()
				if slowest(4); s.total("locked_reads", "eu1") > 0 {
					s.t.Error("one hot key has caused locks")
				}
				for _, key := range []string{"b", "c", "d"} {
					defer heat(key)()
				}
				few, many := slowest(2), slowest(24)
				if locked := s.total("locked_reads", "eu1"); locked == 0 || many > 2*few {
					s.t.Errorf("2 readers take up to %v, and 24 up to %v; %d reads have taken locks", few, many, locked)
				}
			})
		})
	}
}

// The nodes take turns at a queue that all their clients push to. A turn takes less than three round trips, whoever leads the queue,
// and also in slots that nobody has used yet.
func TestPipelinesTakeShortTurnsAtASharedQueue(t *testing.T) {
	testenv.Medium(t)
	const (
		roundTrip          = 8 * time.Millisecond
		clients, pipelines = 6, 3
		limit              = 14 * roundTrip // three turns, and the first pipelines, which share no commit
	)
	for leader := range 3 {
		t.Run(fmt.Sprint("leader=", leader), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newTripCluster(t, 3)
				nodes, queue := c.Names(), c.newTag(c.ranges[leader])
				for i, node := range nodes {
					for _, other := range slices.Concat(nodes[:i], nodes[i+1:]) {
						c.Net.SetDelay(node, other, roundTrip/2, roundTrip/2)
					}
				}
				time.Sleep(tripWarmUp)
				var sending sync.WaitGroup
				var waited atomic.Int64
				for i := range clients {
					sending.Go(func() {
						client, began := c.connect(nodes[i%len(nodes)]), time.Now()
						defer client.Close()
						for range pipelines {
							c.sendPipeline(client, fmt.Sprintf("20 x (HSET task%d:# f v; RPUSH %s #)", i, queue))
						}
						waited.Add(int64(time.Since(began)))
					})
				}
				sending.Wait()
				mean := time.Duration(waited.Load()) / (clients * pipelines)
				t.Log(mean)
				if mean > limit {
					t.Errorf("a pipeline takes %v on average, which is more than %v", mean, limit)
				}
			})
		})
	}
}

// Writers raise counters in a fixed order. No read of all counters shows a later one ahead of an earlier one, whether it is
// validated or takes locks (invariant: linearizability).
func TestSnapshotsOfHotKeys(t *testing.T) {
	inSite(t, 5, nil, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		s.want("eu1", "MSET a 0 b 0 c 0 d 0", "OK")
		for i, node := range s.Names() { // so that the keys are read at different times
			s.Net.SetDelay("eu1", node, minDelay, time.Duration(1+4*i)*maxDelay)
		}
		var clients sync.WaitGroup
		end := time.Now().Add(2 * time.Second)
		repeat := func(node string, do func(*Client)) {
			clients.Go(func() {
				client := s.newClient(node)
				defer client.Close()
				for time.Now().Before(end) {
					do(client)
				}
			})
		}
		repeat("eu2", func(client *Client) {
			for _, key := range []string{"d", "c", "b", "a"} {
				_, err := client.Do("INCR", key)
				succeed(s.t, err)
			}
		})
		for range 4 {
			repeat("eu1", func(client *Client) {
				texts, err := redis.Strings(client.Do("MGET", "a", "b", "c", "d"))
				counts := make([]int, len(texts))
				for i, text := range texts {
					counts[i], _ = strconv.Atoi(text)
				}
				if err != nil || !slices.IsSorted(counts) || counts[3] > counts[0]+1 {
					s.t.Errorf("MGET has seen %v, %v", texts, err)
				}
			})
		}
		if clients.Wait(); s.total("locked_reads", "eu1") == 0 {
			s.t.Error("no read has taken locks")
		}
	})
}
