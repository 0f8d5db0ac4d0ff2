package loader

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

// Two expiries in Unix ms.
const sooner, later = 4102444800000, 4102444900000

// stringWith returns the key k with siblings that DPUT has written, or else SET.
func stringWith(byDPut bool, expiry int64, values ...string) Key {
	var siblings version.Carried
	for _, v := range values {
		siblings = append(siblings, version.CarriedValue{Value: []byte(v), Expiry: expiry, Kept: byDPut})
	}
	return Key{Name: []byte("k"), Expiry: expiry, Payload: rdb.Append(nil, rdb.StringOf(siblings))}
}

// put writes a key over connections that pass serves, and returns what has become of it.
func (n testTarget) put(key Key, opts Options, pass func(client net.Conn, addr string)) (outcome string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { pass(client, n.Options().Addr) })
		}
	})
	addr := listener.Addr().String()
	opts.OnFailure = func(f Failure) { outcome = f.Err.Error() }
	wr := writer{
		Loader: &Loader{opts: opts, servers: &servers{dynaring: true, siblings: true}, tally: &tally{opts: opts}},
		link:   &link{target: connect.Target{}.At(addr), addrs: []string{addr}},
	}
	if err := wr.writeDatabase(n.t.Context(), []*write{{Key: key, step: opts.firstStep()}}); err != nil {
		n.t.Fatal(err)
	}
	wr.link.disconnect()
	listener.Close()
	running.Wait()
	return outcome + map[Counts]string{
		{Written: 1}: "written", {Merged: 1}: "merged", {Equal: 1}: "equal", {Written: 1, SiblingsDropped: 1}: "written without siblings",
	}[wr.Counts()]
}

// describe returns the siblings of k, its value and its expiry.
func (n testTarget) describe() string {
	reply, err := n.Do(n.t.Context(), "dget", "k").Slice()
	if err != nil {
		return n.Type(n.t.Context(), "k").Val()
	}
	siblings := stringsOf(reply[1])
	slices.SortFunc(siblings, bytes.Compare)
	return fmt.Sprintf("%s %s %d", siblings, n.Get(n.t.Context(), "k").Val(), n.read("k").Expiry)
}

func TestMerge(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	set := target.sample("SADD k m")
	set.Name = []byte("k")
	for _, c := range []struct {
		live          string
		backup        Key
		outcome, want string
	}{
		{"PING", stringWith(true, sooner, "a", "b"), "written", fmt.Sprint("[a b] b ", sooner)},
		{"PING", set, "written", "set"},
		{"DPUT k live", stringWith(true, 0, "a", "b"), "merged", "[a b live] b 0"},
		{"DPUT k live,DPUT k b", stringWith(true, 0, "a", "b"), "merged", "[a b live] a 0"},
		{"DPUT k a,DPUT k live", stringWith(false, sooner, "a"), "equal", "[a live] live 0"},
		{"SET k live", stringWith(false, sooner, "a"), "merged", "[a live] a 0"},
		{fmt.Sprint("SET k live PXAT ", later), stringWith(false, sooner, "a"), "merged", fmt.Sprint("[a live] a ", later)},
		{fmt.Sprint("SET k live PXAT ", sooner), stringWith(false, later, "a"), "merged", fmt.Sprint("[a live] a ", later)},
		{fmt.Sprint("SET k live PXAT ", sooner), stringWith(false, 0, "a"), "merged", "[a live] a 0"},
		{"SET k live", set, ErrExists.Error(), "[live] live 0"},
		{"SADD k live", stringWith(false, 0, "a"), ErrExists.Error(), "set"},
		{"INCRBY k 5", stringWith(false, 0, "3"), errMergeCounter.Error(), "[5] 5 0"},
		{"INCR k,DEL k,SET k live", stringWith(false, 0, "a"), "merged", "[a live] a 0"},
	} {
		target.sample("FLUSHALL," + c.live)
		before := target.describe()
		if got := target.put(c.backup, Options{Merge: true, DryRun: true}, new(relay).pass); got != c.outcome || target.describe() != before {
			t.Errorf("after %s, a dry run says %q, and leaves %s", c.live, got, target.describe())
		}
		if got := target.put(c.backup, Options{Merge: true}, new(relay).pass); got != c.outcome || target.describe() != c.want {
			t.Errorf("after %s, the key is %q: %s, want %q: %s", c.live, got, target.describe(), c.outcome, c.want)
		}
		if got := target.put(c.backup, Options{Merge: true}, new(relay).pass); got == "merged" || target.describe() != c.want {
			t.Errorf("after %s and a second run, the key is %q: %s", c.live, got, target.describe())
		}
	}
}

func TestMergeAddsEachValueOnceOverABrokenConnection(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	for _, what := range []loss{replyLost, halfLost} {
		for at := 1; at <= 2; at++ {
			target.sample("SET k live")
			r := &relay{at: at, command: "dput", what: what}
			got := target.put(stringWith(true, 0, "a", "b"), Options{Merge: true}, r.pass)
			if r.broken == nil || got != "merged" || target.describe() != "[a b live] b 0" {
				t.Errorf("%s at %q: the key is %q: %s", what, r.broken, got, target.describe())
			}
		}
	}
}

// refusingSiblings passes requests to a node that seems to refuse DPUT because k is strict. It refuses a RESTORE with siblings with
// the given error. In a transaction, the node runs the other commands.
func refusingSiblings(ofRestore string) func(net.Conn, string) {
	return func(client net.Conn, addr string) {
		defer client.Close()
		server, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		defer server.Close()
		for requests := redcon.NewReader(client); ; {
			commands, err := requests.ReadCommands()
			if err != nil {
				return
			}
			for i, c := range commands {
				switch name := string(c.Args[0]); {
				case name == "dput":
					commands[i].Raw = failingWith(strictReply)
				case name == "restore" && rdb.HoldsSiblings(c.Args[3]):
					commands[i].Raw = failingWith(ofRestore)
				}
			}
			_, _ = client.Write(exchange(server, commands))
		}
	}
}

const strictReply = "ERR this key is strict: use IFCONTEXT"

func failingWith(reply string) []byte {
	return fmt.Appendf(nil, "EVAL \"return {err='%s'}\" 0\r\n", reply)
}

func TestStrictKeyLosesNoSiblingSilently(t *testing.T) {
	t.Parallel()
	target := startTarget(t)
	const tooLarge = "ERR the payload is too large"
	replace, merge := Options{Replace: true}, Options{Merge: true}
	for _, c := range []struct {
		backup                   Key
		opts                     Options
		ofRestore, outcome, want string
	}{
		{stringWith(true, 0, "a"), replace, strictReply, "written", "a"},
		{stringWith(false, 0, "a", "b"), replace, strictReply, "written without siblings", "b"},
		{stringWith(true, 0, "a", "b"), replace, strictReply, errStrictKey.Error(), "live"},
		{stringWith(false, 0, "a", "b"), replace, tooLarge, "written without siblings", "b"},
		{stringWith(true, 0, "a", "b"), replace, tooLarge, errOnlyNewest.Error(), "b"},
		{stringWith(true, 0, "a"), merge, strictReply, errMergeStrict.Error(), "live"},
		{stringWith(true, 0, "a", "b"), merge, tooLarge, errMergeStrict.Error(), "live"},
	} {
		target.sample("SET k live")
		got := target.put(c.backup, c.opts, refusingSiblings(c.ofRestore))
		if got != c.outcome || !strings.HasPrefix(target.describe(), "["+c.want+"]") {
			t.Errorf("the key is %q: %s, want %q: %s", got, target.describe(), c.outcome, c.want)
		}
	}
}
