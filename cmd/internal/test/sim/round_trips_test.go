package sim

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"text/tabwriter"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/test/sim/memdisk"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

// Work takes no virtual time, and the nodes' timers run for milliseconds. So with these delays, the digits of a request's
// duration count the messages and the syncs for which it has waited one after the other.
const (
	hopTime  = time.Microsecond
	syncTime = time.Nanosecond
)

const (
	// tripWarmUp outlasts the work of a cluster that has just started.
	tripWarmUp = 6 * time.Second
	// tripPause outlasts what a request leaves behind, such as commit records and the memory of contention.
	tripPause = 60 * time.Millisecond
	// leasePause outlasts the time between two attempts of a node to get leases.
	leasePause = 300 * time.Millisecond
)

// tripScripts are called by their names.
var tripScripts = map[string]string{
	"$read":    "return redis.call('GET', KEYS[1])",
	"$limit":   "if redis.call('INCR', KEYS[1]) == 1 then redis.call('EXPIRE', KEYS[1], 600) end",
	"$unlock":  "assert(redis.call('GET', KEYS[1]) == ARGV[1]) redis.call('DEL', KEYS[1])",
	"$enqueue": "local id = redis.call('INCR', KEYS[1]) redis.call('HSET', KEYS[1] .. id, 'f', 'v') redis.call('LPUSH', KEYS[2], id)",
}

// TestRoundTrips compares the round trips and syncs of common requests with testdata/round_trips, which explains its notation.
func TestRoundTrips(t *testing.T) {
	testenv.Medium(t)
	if testenv.Race {
		t.Skip("the race detector shuffles goroutines, and so what shares a message or a sync")
	}
	// With more processors a node has several lanes, and it is chance whether these share a sync.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	cryptotest.SetGlobalRandom(t, 1)
	datadriven.RunTest(t, "testdata/round_trips", func(t *testing.T, d *datadriven.TestData) (table string) {
		if d.Cmd != "count" {
			d.Fatalf(t, "unknown command %s", d.Cmd)
		}
		defer startWatchdog(d.Pos)()
		simulate(t, func(t *testing.T) { table = tabulateTrips(t, d.Input, d.HasArg("strict")) })
		return table
	})
}

// tabulateTrips returns a row for each line, which is a name, a colon and a request.
func tabulateTrips(t *testing.T, lines string, isStrict bool) string {
	three, six := newTripCluster(t, 3), newTripCluster(t, 6)
	if isStrict {
		three.makeAllStrict()
		six.makeAllStrict()
	}
	time.Sleep(tripWarmUp)
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "request\tleader of 3\towner of 3\tleader of 6\towner of 6\tnon-owner of 6")
	for line := range strings.Lines(lines) {
		name, request, found := strings.Cut(line, ":")
		if !found {
			t.Fatalf("%q has no name", line)
		}
		row := slices.Concat([]string{name}, three.countTrips(request), six.countTrips(request))
		fmt.Fprintln(table, strings.Join(row, "\t"))
	}
	succeed(t, table.Flush())
	three.checkSyncsTakeTime()
	six.checkSyncsTakeTime()
	return out.String()
}

// tripCluster is a healthy, idle cluster whose clients reach it without delay.
type tripCluster struct {
	*Cluster
	t       *testing.T
	host    *memnet.Host
	places  []string      // the leader of slot A, its second owner, and a non-owner if there is one
	third   string        // the third owner of slot A
	ranges  [3]ownedRange // of the slots A, B and C
	lastTag int
}

func (c *tripCluster) makeAllStrict() {
	client := c.connect("n1")
	defer client.Close()
	_, err := client.Do("CONFIG", "SET", "strict-prefixes", "{")
	succeed(c.t, err)
}

// ownedRange is slots with the same owners.
type ownedRange struct {
	first, last int64
	owners      []string
}

func newTripCluster(t *testing.T, nodes int) *tripCluster {
	names := []string{"n1", "n2", "n3", "n4", "n5", "n6"}[:nodes]
	c := &tripCluster{t: t, Cluster: NewCluster(Options{
		Seed: 1, SyncLow: syncTime, SyncHigh: syncTime, RealCaches: true,
		// The ring would otherwise depend on the order of the joins.
		Listed: nodes, Configure: func(_ string, cfg *config.Config) { cfg.FirstNodes = names },
	})}
	c.Net = memnet.New(1, hopTime, hopTime)
	c.host = c.Net.Host("client", "127.0.2.30")
	t.Cleanup(func() { succeed(t, c.Close()) })
	for _, name := range names {
		c.Net.SetDelay("client", name, 0, 0)
		succeed(t, c.Start(name))
	}
	succeed(t, c.AwaitSettled())
	client := c.connect("n1")
	defer client.Close()
	for _, source := range tripScripts {
		_, err := client.Do("SCRIPT", "LOAD", source)
		succeed(t, err)
	}
	c.choosePlaces(ownedRanges(t, client))
	return c
}

func (c *tripCluster) connect(node string) *Client {
	return NewClient(c.host, c.Node(node).Addr(), time.Minute)
}

func ownedRanges(t *testing.T, client *Client) (ranges []ownedRange) {
	reply, err := redis.Values(client.Do("DCLUSTER", "RING"))
	succeed(t, err)
	for _, entry := range reply {
		fields := entry.([]any) // names and values
		owners, err := redis.Strings(fields[5], nil)
		succeed(t, err)
		ranges = append(ranges, ownedRange{fields[1].(int64), fields[3].(int64), owners})
	}
	return ranges
}

func (c *tripCluster) choosePlaces(ranges []ownedRange) {
	slices.SortStableFunc(ranges, func(a, b ownedRange) int { return cmp.Compare(b.last-b.first, a.last-a.first) })
	owners := ranges[0].owners
	others := slices.DeleteFunc(c.Names(), func(name string) bool { return slices.Contains(owners, name) })
	c.places, c.third = slices.Concat(owners[:2], others[:min(1, len(others))]), owners[2]
	for i, leader := range []string{owners[0], owners[2], owners[1]} {
		c.ranges[i] = ranges[slices.IndexFunc(ranges, func(r ownedRange) bool { return r.owners[0] == leader })]
	}
}

// newTag returns an unused hash tag. Requests are spread over a range of slots, because the Bloom filter of a
// slot with many keys has false positives, which differ from run to run and can cost a round trip.
func (c *tripCluster) newTag(in ownedRange) string {
	for {
		c.lastTag++
		tag := fmt.Sprintf("{%d}", c.lastTag)
		slot := ring.Slot([]byte(tag))
		if in.first <= int64(slot) && int64(slot) <= in.last {
			return tag
		}
	}
}

// checkSyncsTakeTime fails if a log has grown so long that its simulated disk no longer delays syncs.
func (c *tripCluster) checkSyncsTakeTime() {
	for _, name := range c.Names() {
		if logged := c.Node(name).Disk.Logged(); logged >= memdisk.SlowLogBytes {
			c.t.Fatalf("%s has logged %d bytes, so some syncs were not counted: split the table", name, logged)
		}
	}
}

// countTrips returns the cost of a request at each place.
func (c *tripCluster) countTrips(request string) (cells []string) {
	for _, node := range c.places {
		took := c.usualTime(node, c.fillIn(request))
		cell := fmt.Sprintf("%g/%d", float64(took%time.Millisecond/hopTime)/2, took%hopTime/syncTime)
		if took >= time.Millisecond {
			cell += fmt.Sprint("+", took.Truncate(time.Millisecond))
		}
		cells = append(cells, cell)
	}
	return cells
}

// usualTime leaves out the first try, which pays for new connections, and for the leadership and the lease of a slot. It
// returns the median of three more, since a goroutine that is preempted can miss a batch.
func (c *tripCluster) usualTime(node, request string) time.Duration {
	time.Sleep(leasePause)
	var times []time.Duration
	for try := range 4 {
		withNewKeys := strings.ReplaceAll(request, "}", fmt.Sprint("}", try))
		times = append(times, c.timeRequest(node, withNewKeys))
	}
	return slices.Sorted(slices.Values(times[1:]))[1]
}

// fillIn gives a request new hash tags, and the hashes of its scripts.
func (c *tripCluster) fillIn(request string) string {
	for i, name := range []string{"{A}", "{B}", "{C}"} {
		request = strings.ReplaceAll(request, name, c.newTag(c.ranges[i]))
	}
	for name, source := range tripScripts {
		request = strings.ReplaceAll(request, name, redis.NewScript(0, source).Hash())
	}
	return request
}

// timeRequest sends the pipelines of a request, and returns the time until the last reply.
func (c *tripCluster) timeRequest(node, request string) time.Duration {
	client, other := c.connect(node), c.connect(c.third)
	defer client.Close()
	defer other.Close()
	var prepared sync.WaitGroup
	if before, rest, found := strings.Cut(request, "=>"); found {
		prepared.Go(func() { c.sendPipeline(other, before) })
		request = rest
	}
	time.Sleep(tripPause)
	began := time.Now()
	for pipeline := range strings.SplitSeq(request, "|") {
		c.sendPipeline(client, pipeline)
	}
	prepared.Wait()
	return time.Since(began)
}

// sendPipeline fails the test for an error reply, which would be cheaper than the real one. Only a command that is marked must fail.
func (c *tripCluster) sendPipeline(client *Client, pipeline string) {
	commands := parsePipeline(strings.ReplaceAll(pipeline, "!", ""))
	replies, err := client.Pipeline(commands...)
	if err != nil || countErrors(replies) != strings.Count(pipeline, "!") {
		c.t.Errorf("%s: %s", pipeline, FormatReply(replies, err))
	}
}

func countErrors(replies []any) (n int) {
	for _, reply := range replies {
		switch reply := reply.(type) {
		case redis.Error:
			n++
		case []any:
			n += countErrors(reply)
		}
	}
	return n
}

var repetition = regexp.MustCompile(`(\d+) x \((.*?)\)`)

func parsePipeline(text string) (commands [][]string) {
	for _, match := range repetition.FindAllStringSubmatch(text, -1) {
		n, _ := strconv.Atoi(match[1]) // it has only digits
		var copies []string
		for i := range n {
			copies = append(copies, strings.ReplaceAll(match[2], "#", strconv.Itoa(i)))
		}
		text = strings.Replace(text, match[0], strings.Join(copies, ";"), 1)
	}
	for command := range strings.SplitSeq(text, ";") {
		commands = append(commands, strings.Fields(command))
	}
	return commands
}
