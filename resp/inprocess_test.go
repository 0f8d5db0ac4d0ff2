package resp

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
)

func TestInProcessClientOnlyReadsWhatItsUserMay(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	admin := n.client()
	n.do(admin, words("ACL SETUSER app on >pw ~app:* +@all"), words("SET app:1 mine"), words("SET other secret"))
	l, err := n.server.Logins.ByPassword(t.Context(), login.Attempt{User: []byte("app"), Password: []byte("pw")})
	if err != nil {
		t.Fatal(err)
	}
	c := n.server.InProcessClient(l, "10.0.0.9:1")
	expect := func(db uint8, command, want string) {
		t.Helper()
		if got := string(c.Run(t.Context(), db, words(command))); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
	expect(0, "GET app:1", "$4\r\nmine")
	expect(1, "GET app:1", "$-1")
	expect(0, "GET other", "-NOPERM")
	expect(0, "GET", "-ERR wrong number")
	expect(0, "NONSENSE", "-ERR unknown command")
	for _, command := range []string{"SET app:1 x", "FLUSHALL", "EVAL_RO return 0", "XREAD BLOCK 0 STREAMS app:s $", "MONITOR", "ACL DELUSER app"} {
		expect(0, command, "-"+string(errInProcessWrite))
	}
	if !c.Allows(words("GET app:1")) || c.Allows(words("GET other")) {
		t.Error("Allows disagrees with Run")
	}

	n.do(admin, words("ACL SETUSER app -get"))
	expect(0, "GET app:1", "-NOPERM")
	n.do(admin, words("ACL DELUSER app"))
	expect(0, "STRLEN app:1", "-"+string(login.ErrEnded))
	if c.Allows(words("STRLEN app:1")) {
		t.Error("a deleted user is still allowed a command")
	}
}

func TestInProcessClientIsNeitherCountedNorPaused(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{Settings: with(func(s *dispatch.Settings) { s.SlowerThan, s.SlowLogLength = 0, 10 })}).nodes[0]
	l, _ := n.server.Logins.Anonymous()
	c := n.server.InProcessClient(l, "127.0.0.1:1")
	c.Run(t.Context(), 0, words("GET k"))
	if calls := n.server.Table.Find(words("GET k")).Meter.Usage().Calls; calls != 0 {
		t.Errorf("GET counts %d calls", calls)
	}
	if logged := n.server.SlowLog.Latest(10); len(logged) > 0 {
		t.Errorf("the slow log has %v", logged)
	}
	n.do(n.client(), words("CLIENT PAUSE 86400000 ALL"))
	if got := string(c.Run(t.Context(), 0, words("GET k"))); got != "$-1\r\n" {
		t.Errorf("during a pause: %q", got)
	}
}
