package resp

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/dispatch"
)

// expectReplies sends each line "command => reply" by itself, and checks that the reply contains
// that text. A line without an arrow must not fail.
func expectReplies(t *testing.T, n *fakeNode, ss *connState, lines ...string) {
	t.Helper()
	for _, line := range lines {
		sent, want, expects := strings.Cut(line, " => ")
		got := strings.ReplaceAll(string(n.do(ss, words(sent))), "\r\n", " ")
		if !strings.Contains(got, want) || !expects && strings.HasPrefix(got, "-") {
			t.Errorf("%s: got %q, want %q", sent, got, want)
		}
	}
}

func TestDisabledCommandIsUnknownEverywhere(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{Renames: []dispatch.Rename{{From: "FLUSHALL"}, {From: "client"}, {From: "auth"}, {From: "PSYNC"}}}).nodes[0]
	ss := n.client()
	expectReplies(t, n, ss,
		"SET k v",
		"flushall => -ERR unknown command 'flushall'",
		"CLIENT ID => -ERR unknown command 'CLIENT'",
		"AUTH secret => -ERR unknown command 'AUTH', with args beginning with: '(redacted)'",
		`EVAL "return redis.call('flushall')" 0 => Unknown Redis command called from script`,
		`EVAL "return redis.acl_check_cmd('flushall')" 0 => Invalid command`,
		"MULTI", "FLUSHALL => -ERR unknown command", "EXEC => -EXECABORT",
		"COMMAND INFO flushall client|id => *2 $-1 $-1",
		"COMMAND DOCS flushall => *0",
		"COMMAND LIST FILTERBY PATTERN flush* => *1 $7 flushdb",
		"GET k => $1 v",
	)
	if all := string(n.do(ss, words("COMMAND"))); strings.Contains(all, "flushall") {
		t.Error("COMMAND lists FLUSHALL")
	}
}

// The server runs GET, DEL and others on its own behalf.
func TestDisabledCommandStillServesOthers(t *testing.T) {
	t.Parallel()
	n := newFake(t, 2, Options{Renames: []dispatch.Rename{{From: "del"}, {From: "get"}, {From: "set"}, {From: "restore"}, {From: "dump"}}}).nodes[0]
	expectReplies(t, n, n.client(),
		"MSET a 1 b 2", "RENAME a c", "COPY c d => :1", "MGET a c d => *3 $-1 $1 1 $1 1",
		"RPUSH l b", "SORT l BY nosort GET * => *1 $1 2", "FLUSHALL", "DBSIZE => :0",
	)
}

func TestRenamedCommand(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("c", 100)
	c := newFake(t, 2, Options{Renames: []dispatch.Rename{
		{From: "set", To: "Put"}, {From: "get", To: "set"}, {From: "client", To: long}, {From: "eval", To: "run"}, {From: "publish", To: "tell"},
	}})
	for _, n := range c.nodes { // one of them forwards
		expectReplies(t, n, n.client(),
			"PUT k v", "SET k => $1 v", "GET k => -ERR unknown command 'GET'",
			long+" SETNAME me", long+" GETNAME => me", long+" HELP => CLIENT <subcommand>", "CLIENT ID => -ERR unknown command",
			`RUN "redis.call('tell', 'c', 'm') return redis.call('set', 'k')" 0 => $1 v`,
			"MULTI", `RUN "return redis.call('put', 'k', 'w')" 0`, "SET k", "EXEC => *2 +OK $1 w",
		)
	}
}

func TestWrongRenames(t *testing.T) {
	t.Parallel()
	for rename, want := range map[dispatch.Rename]string{
		{From: "flushal"}:                           "no such command",
		{From: "client|id"}:                         "no such command",
		{From: "get", To: "SET"}:                    "another command has the new name",
		{From: "get", To: "a|b"}:                    "no |",
		{From: "get", To: strings.Repeat("x", 129)}: "at most 128 bytes",
	} {
		err := newFake(t, 1, Options{}).nodes[0].server.Table.Rename(rename)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", rename, err, want)
		}
	}
}

func TestOwnCommandFollowsRenamedCounterpart(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{Renames: []dispatch.Rename{
		{From: "del"}, {From: "dump", To: "export"}, {From: "set"}, {From: "dput", To: "dput"},
	}}).nodes[0]
	expectReplies(t, n, n.client(),
		"DPUT k v", "DGET k => $1 v",
		"DDEL k CONTEXT c => -ERR unknown command", "DDUMP k => -ERR unknown command",
	)
}

func TestOwnCommandFollowsForbiddenCounterpart(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	expectReplies(t, n, n.client(),
		"ACL SETUSER app on nopass ~* +@all -del -set -dump", "AUTH app any",
		"DGET k", "DPUT k v => -NOPERM", "DDEL k CONTEXT c => -NOPERM", "DDUMP k => -NOPERM",
		"ACL SETUSER app +dput -@hash", "DPUT k v", "DGET k FIELD f => -NOPERM",
	)
}
