package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// The scripts of a pipeline run once each, one after the other.
func TestPipelinedScriptsRunOnce(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		inSite(t, nodes, nil, func(s *siteRun) {
			const batches, scripts = 10, 5
			script := []string{"EVAL", "redis.call('XADD', KEYS[1], '*', 'f', redis.call('XLEN', KEYS[1])) return redis.call('XLEN', KEYS[1])", "1", "log"}
			for i, node := range s.Names() {
				client := s.client(node)
				for batch := range batches {
					replies, err := client.Pipeline(slices.Repeat([][]string{script}, scripts)...)
					succeed(t, err)
					for n, reply := range replies {
						if want := int64((i*batches+batch)*scripts + n + 1); reply != want {
							t.Fatalf("script %d has answered %v", want, reply)
						}
					}
				}
				runs, err := infoNumber(client, "dynaring_transaction_runs")
				if succeed(t, err); runs < batches*scripts || runs > (batches+3)*scripts {
					t.Errorf("%s has run %d scripts %d times", node, batches*scripts, runs)
				}
			}
		})
	}
}

// besideSlot runs a test on five nodes, with one that does not own the tag {far}, and a key that this node owns.
func besideSlot(t *testing.T, test func(s *siteRun, node, near string)) {
	inSite(t, 5, nil, func(s *siteRun) {
		owners := func(key string) []string {
			return ownersOf(t, func(_ string, words ...string) (any, error) { return s.client("eu1").Do(words...) }, key)
		}
		far := owners("{far}")
		node := slices.DeleteFunc(s.Names(), func(name string) bool { return slices.Contains(far, name) })[0]
		near := "near"
		for !slices.Contains(owners(near), node) {
			near += "+"
		}
		test(s, node, near)
	})
}

// A script on one slot takes no round trip for each call, even if its client's node does not own that slot.
func TestScriptRunsAtItsSlot(t *testing.T) {
	besideSlot(t, func(s *siteRun, node, _ string) {
		const loop = "for i = 1, %s do redis.call('RPUSH', %s, i) end return redis.call('LLEN', %[2]s)"
		client := s.client(node)
		_, err := client.Do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('fill', function(keys, args) "+fmt.Sprintf(loop, "args[1]", "keys[1]")+" end)")
		succeed(t, err)
		for _, run := range [][]string{{"EVAL", fmt.Sprintf(loop, "ARGV[1]", "KEYS[1]")}, {"FCALL", "fill"}} {
			key, length := "{far}"+run[0], 0
			timed := func(calls int) time.Duration {
				began := time.Now()
				reply, err := client.Do(run[0], run[1], "1", key, fmt.Sprint(calls))
				if length += calls; reply != int64(length) {
					t.Fatalf("%s has answered %s", run[0], FormatReply(reply, err))
				}
				return time.Since(began)
			}
			timed(1)
			if one, many := timed(1), timed(500); many > 5*one {
				t.Errorf("%s takes %v with one call, and %v with 500", run[0], one, many)
			}
		}
		if stats := s.do(node, "INFO commandstats"); !strings.Contains(stats, "cmdstat_rpush:calls=1004,") {
			t.Errorf("the client's node has counted %s", stats)
		}
	})
}

// A call without keys does not bring a script back to its client's node, where each later call would take a round trip.
func TestScriptThatScansRunsAtItsSlot(t *testing.T) {
	besideSlot(t, func(s *siteRun, node, near string) {
		client := s.client(node)
		for _, call := range []string{"'KEYS', '{far}old*'", "'KEYS', '*old'", "'SCAN', 0", "'DBSIZE'", "'RANDOMKEY'", "'SELECT', 0"} {
			timed := func(calls string) time.Duration {
				began := time.Now()
				_, err := client.Do("EVAL", "redis.call("+call+") for i = 1, ARGV[1] do redis.call('INCR', KEYS[1] .. i) end return 1", "1", "{far}", calls)
				succeed(t, err)
				defer time.Sleep(100 * time.Millisecond) // the owners agree again
				return time.Since(began)
			}
			timed("1")
			if one, many := timed("1"), timed("200"); many > 5*one {
				t.Errorf("after %s, one call takes %v, and 200 take %v", call, one, many)
			}
		}

		const ownWrites = `redis.call('DEL', '{far}1') redis.call('SET', '{far}new', 1) redis.call('DPUT', '{far}put', 1, 'W', 2)
			return {#redis.call('KEYS', '{far}1'), #redis.call('KEYS', '{far}[np]*'), redis.call('DBSIZE')}`
		if got := FormatReply(client.Do("EVAL", ownWrites, "1", "{far}")); got != "[(integer) 0 (integer) 2 (integer) 201]" {
			t.Errorf("after its own writes, a script finds %s", got)
		}
		look := []string{"EVAL", "return #redis.call('KEYS', 'near*')", "1", "{far}"}
		got := FormatReply(client.Pipeline(look, []string{"EVAL", "return redis.call('SET', KEYS[1], 1)", "1", near}, look))
		if got != "[(integer) 0 OK (integer) 1]" {
			t.Errorf("before and after a write in its pipeline, a script finds %s", got)
		}
	})
}

// A script has the same effects whether or not its leader can run it.
func TestShippedScriptsBehaveAlike(t *testing.T) {
	besideSlot(t, func(s *siteRun, node, near string) {
		pipeline := func(want string, scripts ...[]string) {
			t.Helper()
			replies, err := s.client(node).Pipeline(scripts...)
			if got := FormatReply(replies, err); got != want {
				t.Errorf("%v: %s, want %s", scripts, got, want)
			}
		}
		eval := func(key, script string) []string { return []string{"EVAL", script, "1", key} }
		pipeline("[OK first]", eval(near, "return redis.call('SET', '{far}a', 'first')"), eval("{far}a", "return redis.call('GET', KEYS[1])"))
		pipeline("[OK second]", eval(near, "return redis.call('SET', KEYS[1], 'second')"), eval("{far}a", "return redis.call('GET', '"+near+"')"))
		pipeline("[(integer) 0 (integer) 1 OK]",
			eval(near, "return #redis.call('KEYS', '{far}b')"), eval("{far}b", "return redis.call('INCR', KEYS[1])"), []string{"SET", "{far}c", "text"})
		pipeline("[(integer) 2]", eval("{far}b", "redis.call('INCR', KEYS[1]) redis.call('INCR', 'elsewhere') return redis.call('DBSIZE') - 3"))
		s.want(node, "MGET {far}b elsewhere", "[2 1]")
		s.want(node, "EVAL redis.call('incr',KEYS[1])redis.call('incr','{far}c') 1 {far}b", "-ERR value is not an integer")
		s.want(node, "GET {far}b", "3")

		s.want(node, "ACL SETUSER worker on nopass ~{far}b +@all", "OK")
		s.want(node, "AUTH worker any", "OK")
		s.want(node, "EVAL return(redis.call('incr',KEYS[1])) 1 {far}b", "(integer) 4")
		s.want(node, "EVAL return(redis.call('get','{far}c')) 1 {far}b", "-ERR The user executing the script")
		if log := s.do(node, "ACL LOG"); strings.Count(log, "{far}c") != 1 {
			t.Errorf("the client's node has logged %s", log)
		}
	})
}

// A script that writes more than --whole-limit stores nothing.
func TestScriptBeyondTheWholeLimit(t *testing.T) {
	inSite(t, 3, func(c *config.Config) { c.WholeLimit = 1 << 20 }, func(s *siteRun) {
		for _, node := range s.Names() {
			reply, err := s.client(node).Do("EVAL", "for i = 1, 20 do redis.call('SET', KEYS[1] .. i, string.rep('x', 60000)) end return 1", "1", node)
			if got := FormatReply(reply, err); !strings.Contains(got, "more than --whole-limit") {
				t.Errorf("%s: %s", node, got)
			}
		}
		s.want("eu1", "DBSIZE", "(integer) 0")
	})
}

func TestTimeOfScriptsNeverRunsBack(t *testing.T) {
	besideSlot(t, func(s *siteRun, node, near string) {
		const now = "local t = redis.call('TIME') return t[1] * 1e6 + t[2]"
		times, err := s.client(node).Pipeline([]string{"EVAL", now, "1", near}, []string{"EVAL", now, "1", "{far}"}, []string{"EVAL", now, "1", near})
		if err != nil || !slices.IsSortedFunc(times, func(a, b any) int { return int(a.(int64) - b.(int64)) }) {
			t.Error(times, err)
		}
	})
}
