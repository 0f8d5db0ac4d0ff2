package resp

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

// These tests are about changes to users that meet connections in some state. What holds in Redis too
// is in testdata/redis/permissions.

// changeUsers changes the node's users, as another client would.
func (n *fakeNode) changeUsers(t *testing.T, change func(*acl.Users) (*acl.Users, error)) {
	t.Helper()
	if err := n.server.Users.ChangeUsers(t.Context(), change); err != nil {
		t.Fatal(err)
	}
}

// withUser returns the change that ACL SETUSER makes for "name rule...".
func withUser(line string) func(*acl.Users) (*acl.Users, error) {
	words := strings.Fields(line)
	return func(users *acl.Users) (*acl.Users, error) { return acl.Parser{}.SetUser(users, words[0], words[1:]...) }
}

// connect returns a new connection on which some commands have succeeded.
func connect(t *testing.T, l *pipeListener, lines ...string) *talker {
	t.Helper()
	c := newTalker(t, l.dial("127.0.0.1"))
	for i, reply := range c.say(lines...) {
		if reply[0] == '-' {
			t.Fatalf("%s: %q", lines[i], reply)
		}
	}
	return c
}

// expect sends a command, unless it is "", and checks the beginning of the next reply.
func (c *talker) expect(line, want string) {
	c.t.Helper()
	if line != "" {
		fmt.Fprint(c, line+"\r\n")
	}
	if got := c.hear(); !strings.HasPrefix(got, want) {
		c.t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

// expectEnd checks that the server has closed the connection, and has sent nothing more.
func (c *talker) expectEnd(who string) {
	c.t.Helper()
	c.SetReadDeadline(time.Now().Add(time.Millisecond))
	if rest, err := io.ReadAll(c.r); len(rest) > 0 || err != nil {
		c.t.Errorf("%s: read %q, %v, want the end of the connection", who, rest, err)
	}
}

func TestConnectionsOfDeletedUserEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{})
		defer stop()
		const ann = "ann on >pw ~* &* +@all"
		n.changeUsers(t, withUser(ann))
		other, login := connect(t, l), "AUTH ann pw"
		conns := map[string]*talker{
			"idle": connect(t, l, login), "subscribed": connect(t, l, login, "SUBSCRIBE c"), "in MULTI": connect(t, l, login, "MULTI"),
			"monitor": connect(t, l, login), "blocked": connect(t, l, login), "paused": connect(t, l, login),
		}
		fmt.Fprint(conns["blocked"], "BLPOP l 0\r\n")
		synctest.Wait()
		other.say("CLIENT PAUSE 5000 WRITE")
		fmt.Fprint(conns["paused"], "SET k v\r\n")
		conns["monitor"].say("MONITOR")
		synctest.Wait()

		// This node sees the deletion only together with a new user of the same name.
		n.changeUsers(t, func(users *acl.Users) (*acl.Users, error) {
			users, _ = users.Without("ann")
			return withUser(ann)(users)
		})
		for state, c := range conns {
			c.expectEnd(state)
		}
		other.expect("RPUSH l x", ":1")
		other.expect("LLEN l", ":1")
		other.expect("EXISTS k", ":0")
	})
}

func TestDisabledUserKeepsConnections(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	n.changeUsers(t, withUser("ann on >pw ~* +@all"))
	ann := n.client()
	expectReplies(t, n, ann, "AUTH ann pw")
	n.changeUsers(t, withUser("ann off resetpass -set"))
	expectReplies(t, n, ann, "GET k", "SET k v => -NOPERM", "AUTH ann pw => -WRONGPASS", "CLIENT INFO => user=ann")
}

func TestRevokedWhileWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{})
		defer stop()
		n.changeUsers(t, withUser("ann on >pw ~* +@all"))
		other, next, blocked, paused := connect(t, l), connect(t, l), connect(t, l, "AUTH ann pw"), connect(t, l, "AUTH ann pw")
		for _, c := range []*talker{blocked, next} {
			fmt.Fprint(c, "BLPOP l 0\r\n")
			synctest.Wait()
		}
		other.say("CLIENT PAUSE 1000 WRITE")
		fmt.Fprint(paused, "SET k v\r\n")
		synctest.Wait()

		n.changeUsers(t, withUser("ann resetkeys"))
		paused.expect("", "-NOPERM")
		other.expect("RPUSH l x", ":1")
		blocked.expect("", "-NOPERM")
		next.expect("", "*2\r\n$1\r\nl\r\n$1\r\nx\r\n")
		blocked.expect("PING", "+PONG")
		other.expect("EXISTS k l", ":0")
	})
}

// Scripts of several clients on one slot share transactions, which run on any one client's goroutine.
func TestSharedScriptsRunAsTheirOwnUsers(t *testing.T) {
	t.Parallel()
	const clients, rounds = 8, 50
	n := newFake(t, 1, Options{}).nodes[0]
	n.changeUsers(t, withUser("ann on >pw ~{k}public +@all"))
	var all sync.WaitGroup
	for i := range clients {
		ss, want := n.client(), "$5\r\nvalue\r\n"
		expectReplies(t, n, ss, "SET {k}secret value")
		if i%2 == 0 {
			expectReplies(t, n, ss, "AUTH ann pw")
			want = "$6\r\ndenied\r\n"
		}
		all.Go(func() {
			script := words(`EVAL "local v = redis.pcall('get', '{k}secret') return v.err and 'denied' or v" 1 {k}public`)
			for range rounds {
				if got := string(n.do(ss, script, script)); got != want+want {
					t.Errorf("client %d: got %q, want %q twice", i, got, want)
					return
				}
			}
		})
	}
	all.Wait()
	log := n.server.Denials.Latest(-1)
	if len(log) != 1 || log[0].Count != clients*rounds || !strings.Contains(log[0].ClientInfo, "user=ann") {
		t.Errorf("ACL LOG has %+v", log)
	}
}

// startingUsers is the table of a node that has yet to learn the cluster's users.
type startingUsers struct {
	dispatch.UserTable
	learnt  atomic.Pointer[acl.Users]
	before  *acl.Users
	loading atomic.Bool
}

func (u *startingUsers) Users() (*acl.Users, login.State) {
	if t := u.learnt.Load(); t != nil {
		return t, login.Current
	} else if u.loading.Load() {
		return u.before, login.Loading
	}
	return u.before, login.Unjoined
}

func tableOf(t *testing.T, lines ...string) *acl.Users {
	t.Helper()
	users, err := acl.Initial(), error(nil)
	for _, line := range lines {
		if users, err = withUser(line)(users); err != nil {
			t.Fatal(err)
		}
	}
	return users
}

func TestProvisionalLoginsAreJudgedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		users := &startingUsers{before: tableOf(t, "gone on >pw", "off on >pw", "rotated on >old", "kept on >pw ~* +@all")}
		l, n, stop := begin(t, Options{Users: users})
		defer stop()
		ended := map[string]*talker{
			"anonymous": connect(t, l, "SUBSCRIBE c"), "any password": connect(t, l, "AUTH default x"),
			"deleted": connect(t, l, "AUTH gone pw"), "disabled": connect(t, l, "AUTH off pw"), "old password": connect(t, l, "AUTH rotated old"),
		}
		kept, idle, lucky := connect(t, l, "AUTH kept pw"), connect(t, l, "AUTH kept pw"), connect(t, l, "AUTH default secret")

		users.loading.Store(true)
		kept.expect("GET k", "-LOADING")
		kept.expect("SUBSCRIBE c", "-LOADING")
		kept.expect("CLIENT KILL TYPE normal", "-LOADING")
		kept.expect("PING", "+PONG")

		learnt := tableOf(t, "default >secret", "off off >pw", "rotated on >new", "kept on >pw ~* +@all -set")
		users.learnt.Store(learnt)
		n.server.UsersChanged()
		for who, c := range ended {
			c.expectEnd(who)
		}
		kept.expect("GET k", "$-1")
		kept.expect("SET k v", "-NOPERM")
		lucky.expect("SET k v", "+OK")

		learnt, _ = withUser("kept resetpass")(learnt)
		users.learnt.Store(learnt)
		n.server.UsersChanged()
		idle.expect("GET k", "$1")
	})
}

// Nothing that a client begins or sets on a node without a cluster gives it access to one.
func TestUnjoinedNodeServesOnlyItself(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		users := &startingUsers{before: acl.Initial()}
		l, n, stop := begin(t, Options{Users: users})
		defer stop()
		c := connect(t, l, "MULTI")
		c.expect("SET k v", "-LOADING")
		c.expect("EXEC", "-EXECABORT")
		for _, command := range []string{"EVAL return 0", "SCRIPT LOAD return", "BLPOP k 0", "PUBLISH c m", "MONITOR", "FLUSHALL", "AUTH app pw", "AUTH pw"} {
			c.expect(command, "-LOADING")
		}
		c.expect("CLIENT PAUSE 1000000 WRITE", "+OK")

		users.learnt.Store(tableOf(t, "default >secret"))
		n.server.UsersChanged()
		c.expectEnd("the stranger")
		if n.server.Pause.Active() {
			t.Error("the stranger's pause goes on")
		}
	})
}

func TestRequirePassAddsToTheDefaultUser(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{Settings: with(func(s *dispatch.Settings) { s.Password = "node" })}).nodes[0]
	waiting := n.client()
	expectReplies(t, n, waiting, "GET k => -NOAUTH", "SCRIPT DEBUG YES => -NOAUTH", "GET => wrong number")
	n.changeUsers(t, withUser("default >cluster -set"))
	expectReplies(t, n, n.client(), "AUTH cluster", "AUTH node", "SET k v => -NOPERM", "RESET", "GET k => -NOAUTH")

	n.changeUsers(t, withUser("default nopass"))
	expectReplies(t, n, waiting, "GET k => -NOAUTH")
	n.set(func(s *dispatch.Settings) { s.Password = "" })
	expectReplies(t, n, waiting, "GET k")
}

func TestProtectedModeGoesByTheDefaultUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{})
		defer stop()
		n.changeUsers(t, withUser("ann on >pw +@all"))
		newTalker(t, l.dial("192.0.2.1")).expect("", "-DENIED")
		n.changeUsers(t, withUser("default resetpass"))
		newTalker(t, l.dial("192.0.2.1")).expect("AUTH ann pw", "+OK")
	})
}

func TestPipelineOfGuessesIsSlowed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const guesses = 110
		l, n, stop := begin(t, Options{Now: time.Now})
		defer stop()
		n.changeUsers(t, withUser("ann on >pw +@all"))
		guesser, began := connect(t, l), time.Now()
		var pipeline string
		for i := range guesses {
			pipeline += fmt.Sprintf("HELLO 2 AUTH ann guess%d\r\n", i)
		}
		go fmt.Fprint(guesser, pipeline)
		guesser.expect("", "-WRONGPASS")
		connect(t, l, "AUTH ann pw")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the first failure and a good login took %v", waited)
		}
		for range guesses - 1 {
			guesser.expect("", "-WRONGPASS")
		}
		if took := time.Since(began); took != 10*time.Second {
			t.Errorf("%d guesses took %v", guesses, took)
		}
		if s := n.server.Stats(); s.Denied[stats.DeniedLogin] != guesses || len(n.server.SlowLog.Latest(-1)) > 0 {
			t.Errorf("counted %v, and the slow log has %v", s.Denied, n.server.SlowLog.Latest(-1))
		}
	})
}

func TestDenialsTakeBoundedMemory(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{Settings: with(func(s *dispatch.Settings) { s.DenialLogLength = 3 })}).nodes[0]
	n.changeUsers(t, withUser("default resetkeys"))
	ss, long := n.client(), strings.Repeat("x", 2*stats.MaxDenialText)
	expectReplies(t, n, ss, "CLIENT SETNAME "+long)
	for i := range 5 {
		expectReplies(t, n, ss, fmt.Sprint("GET ", i, long, " => -NOPERM"))
	}
	log := n.server.Denials.Latest(-1)
	if len(log) != 3 || len(log[0].Object) != stats.MaxDenialText || len(log[0].ClientInfo) != stats.MaxDenialText {
		t.Errorf("ACL LOG has %d entries, or they are too long", len(log))
	}
}
