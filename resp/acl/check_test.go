package acl

import (
	"crypto/sha256"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ rules, line, want string }{
		{"", "auth a", ""},
		{"~*", "get a", "command get"},
		{"+config -config|set", "config|set a", "command config|set"},
		{"+select|0", "select 0", ""},
		{"+select|0", "select 1", "command select"},
		{"~* +@read", "dget a", ""},
		{"~* +@read -get", "dget a", "command dget"},
		{"~* +@all -@fast", "dget a", "command dget"},
		{"~* +get", "dget a", "command dget"},
		{"~* +dget", "dget a", ""},
		{"~* +@all +dget -get", "dget a", ""},
		{"+@all", "strlen a", "key a"},
		{"+@all %W~a", "strlen a", ""},
		{"+@all %W~a", "get a", "key a"},
		{"+@all %R~a* %W~*a", "incr a", "key a"}, // one pattern must give both
		{"+@all %R~a %W~b", "copy a b", ""},
		{"+@all %R~a %W~b", "copy b a", "key b"},
		{"+@all ~a*", "mset a1 v b1 v", "key b1"},
		{"+@all %R~*", "get ", "key "},
		{"+@all ~*", "get ", ""},
		{"(+copy ~a) (+copy ~b)", "copy a b", "key b"}, // one selector must allow all
		{"+get (+incr ~a)", "get a", "key a"},
		{"+get (+incr ~a)", "incr a", ""},
		{"+@all &a*", "publish a1 b", ""},
		{"+@all &a*", "subscribe a1 b", "channel b"},
		{"+@all &a*", "psubscribe a*", ""},
		{"+@all &a*", "psubscribe a1*", "channel a1*"},
	} {
		cmd, args := parseCommand(testCatalog, c.line)
		got := ""
		if v := userWith(t, c.rules).Check(cmd, args); v.Reason != Allowed {
			got = v.Reason.String() + " " + v.Object(cmd, args)
		}
		if got != c.want {
			t.Errorf("%s: %s: denies %q, want %q", c.rules, c.line, got, c.want)
		}
	}
}

func TestCheckSort(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rules, line string
		want        error
	}{
		{"+sort ~a", "sort a BY nosort STORE get ALPHA", nil},
		{"+sort ~a ~w*", "sort a LIMIT 0 1 BY w*", errSortBy},
		{"+sort ~a", "sort a BY get GET #", errSortGet},
		{"+sort %R~*", "sort a BY w* GET #", nil},
		{"+sort ~a (+get ~*)", "sort a GET #", errSortGet},
		{"+@all ~a", "mset a get a b", nil},
	} {
		if got := userWith(t, c.rules).CheckSort(parseCommand(testCatalog, c.line)); got != c.want {
			t.Errorf("%s: %s: got %v, want %v", c.rules, c.line, got, c.want)
		}
	}
}

func TestSubscriptionsNeedOnlyTheChannel(t *testing.T) {
	t.Parallel()
	u := userWith(t, "&a* (&b)")
	if !u.MayUseChannel([]byte("a1")) || !u.MayUseChannel([]byte("b")) || u.MayUseChannel([]byte("c")) {
		t.Error("wrong about a channel")
	}
	if !u.MayUsePattern([]byte("a*")) || u.MayUsePattern([]byte("a1")) {
		t.Error("wrong about a pattern")
	}
}

func TestUnrestricted(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]bool{
		"~* &* +@all": true, "(~* &* +@all +get)": true, "~* &* +@all -get +get": true,
		"~* +@all": false, "&* %R~* +@all": false, "~* &* +@all -config|set": false, "~* &* +@fast +@slow": false,
		"~* +@all (&* +@all)": false,
	} {
		if got := userWith(t, rules).Unrestricted(); got != want {
			t.Errorf("%s: %v", rules, got)
		}
	}
	restricted, err := testParser.SetUser(Initial(), DefaultName, "-get")
	if err != nil || !Initial().Default().Unrestricted() || restricted.Default().Unrestricted() {
		t.Errorf("wrong about the default user: %v", err)
	}
}

func TestAccepts(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]bool{
		"on >a": true, "on >b >a >c": true, "on #" + hashOfA: true, "on nopass": true,
		"on": false, "on >b": false, "off >a": false, "off nopass": false, "on nopass >b": false, "on >a resetpass": false,
	} {
		if got := userWith(t, rules).Accepts([]byte("a")); got != want {
			t.Errorf("%s: %v", rules, got)
		}
	}
	if unknown := Initial().Lookup("u"); unknown.Accepts(nil) || unknown.AcceptsHash([sha256.Size]byte{}) {
		t.Error("an unknown user may log in")
	}
}

// TestManyStarsAreQuick would not end if matching took exponential time.
func TestManyStarsAreQuick(t *testing.T) {
	t.Parallel()
	u := userWith(t, "+get ~"+strings.Repeat("*a", 100)+"b")
	if v := u.Check(parseCommand(testCatalog, "get "+strings.Repeat("a", 10_000))); v.Reason != DeniedKey {
		t.Errorf("got %v", v.Reason)
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	u := userWith(t, "+@all -@admin -select +select|0 ~a* &c* (+get %R~b*)")
	for _, line := range []string{"get b1", "mset a1 v a2 v", "select 0", "config|set a", "subscribe c1 d", "sort a BY nosort"} {
		cmd, args := parseCommand(testCatalog, line)
		if n := testing.AllocsPerRun(100, func() { u.Check(cmd, args); u.CheckSort(cmd, args) }); n > 0 {
			t.Errorf("%s: %v allocations", line, n)
		}
	}
}

func BenchmarkCheck(b *testing.B) {
	u := userWith(b, "+@all -@dangerous -select ~session:* ~cache:*")
	cmd, args := parseCommand(testCatalog, "get cache:user:1234")
	for b.Loop() {
		u.Check(cmd, args)
	}
}
