package linearize

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
)

// Histories are short, because the search takes exponential time.
const (
	clients     = 6
	readers     = 2 // of the clients; they read for as long as the others work, if the mix has reads
	writerSteps = 5
	readerSteps = 15 // at most

	replyLimit = time.Minute
	numberUnit = 1000    // each $n is a multiple, so that it can be recognized after increments, or as a TTL
	firstPad   = 7770000 // $pad counts up from here
	padLength  = 140
	ellipsis   = "…" // stands for the bulk of a large value, which would slow the search
)

// Target describes the servers under test.
type Target struct {
	// Servers names the servers among which a step chooses, given the history's first key.
	Servers func(m Mix, key string) []string
	Dial    func(server string) (net.Conn, error)
	// RoundTrip is about how long a write takes. Pauses, expiries and timeouts scale with it.
	RoundTrip time.Duration
	// Skew is the most by which the servers' clocks differ.
	Skew time.Duration
	// LargeBytes is the length of a large value.
	LargeBytes int
	// Failing names the server whose clients may get errors, and wait for any time; "": none. Only [FaultMixes] allow one.
	Failing string
	// LongestWait limits the wait for a reply of the other servers; 0: no limit.
	LongestWait time.Duration
	// Epoch is when the times in a report begin; zero: with their history.
	Epoch time.Time
}

// Recorder is a group of clients, which record one history at a time.
type Recorder struct{ clients [clients]client }

type client struct {
	Target
	id    int
	rng   *rand.Rand
	conns map[string]redis.Conn // by server
}

// NewRecorder returns clients that connect when they need to. The seed also names their keys.
func NewRecorder(target Target, seed uint64) *Recorder {
	r := new(Recorder)
	for id := range r.clients {
		r.clients[id] = client{target, id, rand.New(rand.NewPCG(seed, uint64(id))), map[string]redis.Conn{}}
	}
	return r
}

// Close closes all connections.
func (r *Recorder) Close() {
	for _, c := range r.clients {
		for _, conn := range c.conns {
			conn.Close()
		}
		clear(c.conns)
	}
}

// History is what the clients have sent and received in one race.
type History struct {
	mix           Mix
	keys          []string // the real names of a and b
	filler        string   // what the servers get for an ellipsis
	began         time.Time
	unique, ticks atomic.Int64

	// Each client writes only its own entries.
	ops  [clients][]operation // without those that have failed and have had no effect
	errs [clients]error       // not those of the failing server
}

type operation struct {
	request
	replies            []string // one for each command; nil: WATCH has aborted the transaction
	client             int
	server             string
	position, pipeline int // its index in its pipeline, and the pipeline's length
	sent, answered     moment
	target             *Target
	pending            bool  // the history was cut before the reply, so it need not have taken effect
	err                error // instead of replies
}

// isUncertain reports whether the operation is a write that has failed, but may take effect all the same.
func (op operation) isUncertain() bool {
	refusal, isReply := errors.AsType[redis.Error](op.err)
	return op.err != nil && op.mayWrite() && (!isReply || strings.HasPrefix(string(refusal), "UNCERTAIN"))
}

func (op operation) wait() time.Duration { return op.answered.time - op.sent.time }

// moment has a tick beside the time, because in a simulation consecutive events can have the same time.
type moment struct {
	tick int64
	time time.Duration
}

func (h *History) now() moment { return moment{h.ticks.Add(1), time.Since(h.began)} }

// Record races the clients on two new keys, which it leaves behind.
func (r *Recorder) Record(m Mix) *History {
	return r.RecordAt(m, fmt.Sprintf("{%x}", r.clients[0].rng.Uint64()))
}

// RecordAt is Record with a given hash tag for the first key. No other history may have that tag.
func (r *Recorder) RecordAt(m Mix, tag string) *History {
	first, otherTag := &r.clients[0], tag
	if m.CrossSlot {
		otherTag = fmt.Sprintf("{%x}", first.rng.Uint64())
	}
	h := &History{mix: m, began: cmp.Or(first.Epoch, time.Now()), keys: []string{tag + "a0", otherTag + "b0"}}
	h.filler = strings.Repeat("_", first.LargeBytes)
	first.runStep(h, first.pickServer(h), m.first)
	r.race(h)
	first.runStep(h, first.pickServer(h), m.last)
	return h
}

// Reread adds reads of the keys through each server to a history. A failed write may show only after a repair.
func (r *Recorder) Reread(h *History) {
	first := &r.clients[0]
	for _, server := range first.Servers(h.mix, h.keys[0]) {
		first.runStep(h, server, h.mix.last)
	}
}

func (r *Recorder) race(h *History) {
	steps := strings.Split(h.mix.steps, ",")
	reads := slices.DeleteFunc(slices.Clone(steps), func(step string) bool {
		return slices.ContainsFunc(parseRequests(step), request.mayWrite)
	})
	var writing, reading sync.WaitGroup
	var over atomic.Bool
	for id := range r.clients {
		c, group, choices, length := &r.clients[id], &writing, steps, writerSteps
		if id < readers && len(reads) > 0 {
			group, choices, length = &reading, reads, readerSteps
		}
		group.Go(func() {
			for n := 0; n < length && !over.Load(); n++ {
				if c.rng.IntN(3) == 0 {
					time.Sleep(time.Duration(c.rng.Int64N(int64(c.RoundTrip))))
				}
				c.runStep(h, c.pickServer(h), c.pick(choices))
			}
		})
	}
	writing.Wait()
	over.Store(true)
	reading.Wait()
}

func (c *client) pick(from []string) string { return from[c.rng.IntN(len(from))] }

// pickServer keeps every second client away from the failing server, which could otherwise hold up all of them. The
// others go there for half of their steps.
func (c *client) pickServer(h *History) string {
	if c.Failing != "" && c.id%2 == 1 && c.rng.IntN(2) == 0 {
		return c.Failing
	}
	return c.pick(slices.DeleteFunc(slices.Clone(c.Servers(h.mix, h.keys[0])), func(server string) bool { return server == c.Failing }))
}

// runStep records a step up to its first error, unless the client has met an unexpected error before.
func (c *client) runStep(h *History, server, step string) {
	order := c.pick([]string{"ab", "ba"})
	for pipeline := range strings.SplitSeq(step, ";") {
		if pipeline == "" || h.errs[c.id] != nil {
			return
		}
		requests := parseRequests(pipeline)
		for _, r := range requests {
			for i, args := range r.commands {
				r.commands[i] = slices.Concat(each(args, func(word string) []string { return c.expand(h, word, order) })...)
			}
		}
		ops := c.exchange(h, server, requests)
		h.add(ops)
		if at := slices.IndexFunc(ops, func(op operation) bool { return op.err != nil }); at >= 0 {
			if server != c.Failing {
				h.errs[c.id] = fmt.Errorf("%s: %w", ops[at].describeCall(), ops[at].err)
			}
			return
		}
	}
}

// expand returns the arguments that a word of a [Mix] stands for.
func (c *client) expand(h *History, word, order string) (args []string) {
	switch word {
	case "x":
		word = order[:1]
	case "y":
		word = order[1:]
	case "$v":
		if word = fmt.Sprint("v", h.unique.Add(1)); h.mix.large {
			word += ellipsis
		}
	case "$n":
		word = fmt.Sprint(numberUnit * h.unique.Add(1))
	case "$m":
		word = fmt.Sprint("m", c.rng.IntN(3))
	case "$ms":
		word = fmt.Sprint(1 + c.rng.Int64N(1+2*c.RoundTrip.Milliseconds()))
	case "$slow":
		word = fmt.Sprint(3 * c.RoundTrip.Milliseconds())
	case "$s":
		word = fmt.Sprintf("%.3f", 4*c.RoundTrip.Seconds())
	case "$seen":
		word = h.ops[c.id][len(h.ops[c.id])-1].replies[0]
	case "$pad":
		for i := range padLength {
			args = append(args, strconv.Itoa(firstPad+i))
		}
		return args
	}
	return []string{word}
}

// add records a pipeline. Only its successful requests have to keep their order.
func (h *History) add(pipeline []operation) {
	succeeded := slices.DeleteFunc(slices.Clone(pipeline), func(op operation) bool { return op.err != nil })
	for i, op := range succeeded {
		op.position, op.pipeline = i, len(succeeded)
		h.ops[op.client] = append(h.ops[op.client], op)
	}
	for _, op := range pipeline {
		if op.isUncertain() {
			h.ops[op.client] = append(h.ops[op.client], op)
		}
	}
}

// errNotSent stands for a refusal, because a request without a connection has no effect either.
const errNotSent = redis.Error("not sent")

// exchange sends a pipeline, and notes its replies as they arrive.
func (c *client) exchange(h *History, server string, requests []request) (ops []operation) {
	conn, lost := c.connect(server)
	encoded, sent := each(requests, h.encode), h.now()
	if lost == nil {
		lost = send(conn, slices.Concat(encoded...))
	}
	for i, r := range requests {
		op := operation{request: r, client: c.id, server: server, sent: sent, target: &c.Target}
		var reply any
		if lost == nil {
			reply, lost = receiveLast(conn, len(encoded[i]))
		}
		if op.err = lost; lost == nil {
			op.replies, op.err = h.decode(r, reply)
		} else {
			c.hangUp(server)
		}
		op.answered = h.now()
		ops = append(ops, op)
	}
	return ops
}

func (c *client) connect(server string) (redis.Conn, error) {
	if c.conns[server] == nil {
		socket, err := c.Dial(server)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errNotSent, err)
		}
		c.conns[server] = redis.NewConn(socket, replyLimit, replyLimit)
	}
	return c.conns[server], nil
}

// hangUp closes a connection that has failed. It waits for what a dead server may have sent to the others, since nothing
// can keep a newer write from overtaking that.
func (c *client) hangUp(server string) {
	if conn := c.conns[server]; conn != nil {
		conn.Close()
		delete(c.conns, server)
		time.Sleep(c.RoundTrip)
	}
}

func send(conn redis.Conn, commands [][]string) (err error) {
	for _, args := range commands {
		err = cmp.Or(err, conn.Send(args[0], redis.Args{}.AddFlat(args[1:])...))
	}
	return cmp.Or(err, conn.Flush())
}

// receiveLast returns the last of n replies, which may be a [redis.Error].
func receiveLast(conn redis.Conn, n int) (reply any, err error) {
	for range n {
		reply, err = conn.Receive()
		if refusal, is := errors.AsType[redis.Error](err); is {
			reply = refusal
		} else if err != nil {
			return nil, err
		}
	}
	return reply, nil
}
