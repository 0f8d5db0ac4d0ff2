package loader

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/redis/go-redis/v9"
	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/nodetest"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/testenv"
)

const streamSample = "XADD k 1 f a,XADD k 2 f b,XADD k 3 f c,XADD k 4 f d,XGROUP CREATE k g 0,XREADGROUP GROUP g c COUNT 2 STREAMS k >,XDEL k 1"

// largeSamples are commands that write the key k.
var largeSamples = map[string]string{
	"list":            "RPUSH k a b c d e",
	"set":             "SADD k a b c,PEXPIREAT k 4102444800000",
	"sorted set":      "ZADD k 1 a 2 b 3 c",
	"hash":            "HSET k a 1 b 2 c 3",
	"expiring fields": "HSET k a 1 b 2 c 3,HPEXPIREAT k 4102444800000 FIELDS 2 a c",
	"stream":          streamSample,
	"claimed stream":  streamSample, // its pending entries are too many for a RESTORE
}

// loss is what becomes of the request at which a connection breaks.
type loss string

const (
	replyLost     loss = "the reply is lost"
	halfLost      loss = "half of the request is lost"
	arrivesSoon   loss = "the request arrives just before its repetition"
	arrivesAtLast loss = "the request arrives after the load" // until then, it is lost
)

// A large key is loaded whole, with its own expiry, at whichever request the connection breaks.
func TestLargeKeySurvivesABrokenConnection(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, commands := range largeSamples {
		for _, inPlace := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, in place %v", name, inPlace), func(t *testing.T) {
				t.Parallel()
				target := startTarget(t)
				want := target.sample(commands)
				var all sync.WaitGroup
				for _, what := range []loss{replyLost, halfLost, arrivesSoon, arrivesAtLast} {
					for _, replace := range []bool{false, true} {
						all.Go(func() {
							for at, broke := 1, true; broke; at++ {
								key, r := want, &relay{at: at, what: what}
								key.Name = fmt.Appendf(nil, "%s, at %d, replace %v", what, at, replace)
								if name == "claimed stream" {
									r.refuses = restoresPending
								}
								if replace {
									target.Set(t.Context(), string(key.Name), "old", 0)
								}
								err := target.load(r, key, inPlace, replace)
								if broke = r.broken != nil; err != nil || !target.has(key) {
									t.Errorf("%s: the key is not loaded (%v) after %q", key.Name, err, r.broken)
								}
							}
						})
					}
				}
				all.Wait()
				if renamed := strings.Contains(target.Info(t.Context(), "commandstats").Val(), "rename"); renamed == inPlace {
					t.Errorf("a key was renamed: %v", renamed)
				}
			})
		}
	}
}

func TestLargeKeyReportsItsProgress(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	key := target.sample("HSET k a 1 b 2 c 3 d 4,HPEXPIREAT k 4102444800000 FIELDS 2 a c")
	key.Name = []byte("large")
	var states []string
	target.opts = Options{KeepEqual: true, OnLargeKey: func(_ []byte, state string) { states = append(states, state) }}
	for _, want := range []string{
		"50% written,100% written,50% of expiries set,100% of expiries set,being renamed,",
		"100% compared,", // the key exists now
	} {
		states = nil
		if err := target.load(&relay{}, key, false, false); err != nil || strings.Join(states, ",") != want {
			t.Errorf("the states are %q (%v), want %q", states, err, want)
		}
	}
}

// A key counts as perhaps written only once all its pieces are, and the user is warned if it has its own name until then.
func TestInterruptedLargeKey(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	key := target.sample("HSET k a 1 b 2 c 3 d 4")
	for _, c := range []struct {
		at              string
		inPlace, unsure bool
	}{{"HSET", false, false}, {"HSET", true, false}, {"rename", false, true}} {
		ctx, interrupt := context.WithCancel(t.Context())
		warned := false
		target.opts.Warnf = func(string, ...any) { warned = true }
		w, r := &write{Key: key}, &relay{at: 1, command: c.at, what: replyLost, meanwhile: interrupt}
		if err := target.write(ctx, r, w, c.inPlace, true); err == nil || w.unsure != c.unsure || warned != c.inPlace {
			t.Errorf("%+v: %v; unsure: %v, warned: %v", c, err, w.unsure, warned)
		}
		interrupt()
	}
}

// After an interruption, no key is begun under its own name, and no further piece goes to a temporary one.
func TestInterruptionKeepsTheOldValue(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	key := target.sample("HSET k a 1 b 2 c 3 d 4")
	key.Name = []byte("old")
	target.Set(t.Context(), "old", "v", 0)
	for at, inPlace := range map[string]bool{"DCLUSTER": true, "restore": false} {
		ctx, interrupt := context.WithCancel(t.Context())
		r := &relay{refuses: func(c redcon.Command) bool {
			if string(c.Args[0]) == at {
				interrupt()
			}
			return false
		}}
		err := target.write(ctx, r, &write{Key: key}, inPlace, true)
		if old, left := target.Get(t.Context(), "old").Val(), target.Keys(t.Context(), temporaryPrefix+"*").Val(); err == nil || old != "v" || len(left) > 0 {
			t.Errorf("interrupted at %s: %v; the key is %q, beside %q", at, err, old, left)
		}
		interrupt()
	}
}

func restoresPending(c redcon.Command) bool {
	if string(c.Args[0]) != "restore" {
		return false
	}
	v, _ := rdb.Parse(c.Args[3], proto.MaxBulk)
	return len(v.Stream.Groups[0].Pending) > 0
}

// What another client writes while the connection is broken stays, and the key is reported.
func TestLoadInPlaceKeepsAnotherClientsWrite(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	key := target.sample(largeSamples["list"])
	for _, command := range []string{"restore", "RPUSH"} {
		key.Name = []byte("list " + command[:2])
		name := string(key.Name)
		r := &relay{at: 1, command: command, what: halfLost, meanwhile: func() { target.RPush(t.Context(), name, "x", "y", "other") }}
		err := target.load(r, key, true, false)
		if last, ttl := target.LIndex(t.Context(), name, -1).Val(), target.TTL(t.Context(), name).Val(); err == nil || last != "other" || ttl != -1 {
			t.Errorf("broken at %s, the list ends with %q and has the TTL %v; the load reports %v", command, last, ttl, err)
		}
	}
}

// A piece that is too large for a transaction is sent without one, and then never twice.
func TestLoadInPlaceWithoutTransactions(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	key := target.sample(largeSamples["list"])
	for what, want := range map[loss]error{replyLost: nil, arrivesAtLast: errInterruptedInPlace} {
		key.Name = []byte(what)
		r := &relay{at: 1, command: "RPUSH", what: what, refuses: func(c redcon.Command) bool { return string(c.Args[0]) == "exec" }}
		if err := target.load(r, key, true, false); err != want || target.has(key) != (want == nil) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
}

// testTarget is a node in this process.
type testTarget struct {
	*redis.Client
	t    *testing.T
	opts Options
}

// tightDisk has no room to rename a key of minInPlaceBytes.
type tightDisk struct{ vfs.FS }

func (tightDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: spareDiskBytes, TotalBytes: spareDiskBytes}, nil
}

func startTarget(t *testing.T) testTarget {
	cfg := nodetest.Config()
	cfg.Timeout = 10 * time.Second
	n := nodetest.Launcher[*node.Node](func(ctx context.Context, cfg config.Config) (*node.Node, error) {
		return node.New(ctx, cfg, node.Deps{FS: tightDisk{vfs.NewMem()}, CrashOnPanic: true}, nil)
	}).Run(t, cfg)
	client := redis.NewClient(&redis.Options{Addr: n.Ports().Plain[0].Addr().String(), Protocol: 2, ReadTimeout: time.Minute})
	t.Cleanup(func() { client.Close() })
	for IsTransient(client.Incr(t.Context(), "ready").Err()) {
		time.Sleep(minBackoff)
	}
	return testTarget{Client: client, t: t}
}

func (n testTarget) sample(commands string) Key {
	for command := range strings.SplitSeq(commands, ",") {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		if err := n.Do(n.t.Context(), args...).Err(); err != nil {
			n.t.Fatal(err)
		}
	}
	return n.read("k")
}

func (n testTarget) read(name string) Key {
	expiry, _ := n.Do(n.t.Context(), "pexpiretime", name).Int64()
	return Key{Expiry: max(expiry, 0), Payload: []byte(n.Dump(n.t.Context(), name).Val())}
}

func (n testTarget) has(key Key) bool {
	got := n.read(string(key.Name))
	return got.Expiry == key.Expiry && equalPayloads(got.Payload, key.Payload, 0)
}

// load writes a key through a relay, in pieces of one or two elements, and returns its failure.
func (n testTarget) load(r *relay, key Key, inPlace, replace bool) error {
	return n.write(n.t.Context(), r, &write{Key: key}, inPlace, replace)
}

func (n testTarget) write(ctx context.Context, r *relay, w *write, inPlace, replace bool) (failure error) {
	w.step, w.spool, w.slot = stepLarge, newSpool(70), ring.Slot(w.Name)
	v, _ := rdb.Parse(w.Payload, proto.MaxBulk)
	if err := w.spool.add(v); err != nil {
		return err
	}
	if inPlace {
		w.spool.bytes = minInPlaceBytes
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { r.pass(client, n.Options().Addr) })
		}
	})
	addr, opts := listener.Addr().String(), n.opts
	opts.Replace, opts.OnFailure = replace, func(f Failure) { failure = f.Err }
	wr := writer{
		Loader: &Loader{opts: opts, servers: &servers{dynaring: true}, tally: &tally{opts: opts}},
		link:   &link{target: connect.Target{}.At(addr), addrs: []string{addr}},
	}
	if err := wr.writeAlone(ctx, w); err != nil {
		failure = err
	}
	wr.link.disconnect()
	listener.Close()
	running.Wait()
	if r.deliver != nil {
		r.deliver()
	}
	return failure
}

// relay passes requests, each a command or a pipeline, to a node, and breaks the connection once.
type relay struct {
	at        int    // the number of the request at which it breaks
	command   string // if set, only requests with this command count
	what      loss
	meanwhile func()                    // is called before the client notices
	refuses   func(redcon.Command) bool // selects requests for which the node seems to lack memory

	mu      sync.Mutex
	broken  []byte // the request
	deliver func() // has the node run what is left of it, once
}

func (r *relay) pass(client net.Conn, addr string) {
	defer client.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	for requests := redcon.NewReader(client); ; {
		commands, err := requests.ReadCommands()
		switch {
		case err != nil:
			server.Close()
			return
		case r.refuses != nil && slices.ContainsFunc(commands, r.refuses):
			_, _ = client.Write(refuse(server, commands))
		case r.breaksAt(server, commands):
			return
		default:
			_, _ = client.Write(exchange(server, commands))
		}
	}
}

func (r *relay) breaksAt(server net.Conn, commands []redcon.Command) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	request := joinCommands(commands)
	if r.what == arrivesSoon && bytes.Equal(request, r.broken) {
		r.deliver()
	}
	if !bytes.Contains(request, []byte(r.command)) {
		return false
	}
	if r.at--; r.at != 0 {
		return false
	}
	if r.what == halfLost {
		commands = commands[:len(commands)/2]
	}
	r.broken, r.deliver = request, sync.OnceFunc(func() { exchange(server, commands); server.Close() })
	if r.what == replyLost || r.what == halfLost {
		r.deliver()
	}
	if r.meanwhile != nil {
		r.meanwhile()
	}
	return true
}

// refuse returns the replies of a node that lacks the memory for a command or a transaction.
func refuse(server net.Conn, commands []redcon.Command) (replies []byte) {
	if queued := commands[:len(commands)-1]; len(queued) > 0 {
		replies = exchange(server, queued)
		exchange(server, []redcon.Command{{Raw: []byte("DISCARD\r\n")}})
	}
	return redcon.AppendError(replies, "ERR "+budget.Refusal{}.Error())
}

func joinCommands(commands []redcon.Command) (request []byte) {
	for _, c := range commands {
		request = append(request, c.Raw...)
	}
	return request
}

// exchange returns the replies to commands, as far as they come.
func exchange(server net.Conn, commands []redcon.Command) (replies []byte) {
	_, err := server.Write(joinCommands(commands))
	buf := make([]byte, 4<<10)
	for parsed, left := 0, len(commands); left > 0 && err == nil; {
		if n, _ := redcon.ReadNextRESP(replies[parsed:]); n > 0 {
			parsed, left = parsed+n, left-1
		} else {
			n, err = server.Read(buf)
			replies = append(replies, buf[:n]...)
		}
	}
	return replies
}
