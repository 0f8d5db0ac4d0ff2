package resp

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Limits and errors of package migrate.
const (
	targetLine     = 1024
	maxLockedBytes = 8 << 20

	errMigrateWithin  = "ERR the target is a node of this cluster, which has the keys already: nothing was done"
	errMigrateChanges = "ERR other clients keep changing a key while it is being migrated: it is still here, and the target instance has an older value"
	errMigrateGone    = "ERR a key was deleted here while it was being migrated: the target instance still has it"
	errReading        = "IOERR error or timeout reading to target instance"
	errWriting        = "IOERR error or timeout writing to target instance"
	errConnecting     = "IOERR error or timeout connecting to the client"
)

// otherServer is the target of a MIGRATE. answer returns its reply to some words; "": it hangs up.
type otherServer struct {
	answer func(words string) string
	id     string // its reply to CLUSTER MYID; "": it is in no cluster

	mu    sync.Mutex
	asked []string
}

func (o *otherServer) dial(context.Context, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		replies := make(chan string, 1000)
		defer close(replies)
		go func() {
			defer theirs.Close()
			for r := range replies {
				theirs.Write([]byte(r))
			}
		}()
		for r := bufio.NewReader(theirs); ; {
			request, err := readWords(r)
			if err != nil {
				return
			}
			if request == "CLUSTER MYID" {
				replies <- cmp.Or(o.id, "-ERR This instance has cluster support disabled") + "\r\n"
				continue
			}
			o.mu.Lock()
			o.asked = append(o.asked, request)
			o.mu.Unlock()
			reply := o.answer(request)
			if reply == "" {
				return
			}
			replies <- reply + "\r\n"
		}
	}()
	return ours, nil
}

// readWords reads a command. Of values it returns only what DUMP begins with.
func readWords(r *bufio.Reader) (string, error) {
	var n int
	if _, err := fmt.Fscanf(r, "*%d\r\n", &n); err != nil {
		return "", err
	}
	words := make([]string, n)
	for i := range words {
		var size int
		if _, err := fmt.Fscanf(r, "$%d\r\n", &size); err != nil {
			return "", err
		}
		b := make([]byte, size+2)
		for at := range b {
			var err error
			if b[at], err = r.ReadByte(); err != nil {
				return "", err
			}
		}
		if words[i] = string(b[:size]); size > 10 {
			words[i] = fmt.Sprintf("%q", b[:2+b[1]]) // type, length, and a short string
		}
	}
	return strings.Join(words, " "), nil
}

// A key stays here unless the other server has said that it has the key as it is now.
func TestMigrate(t *testing.T) {
	t.Parallel()
	all := func(reply string) func(string) string { return func(string) string { return reply } }
	unless := func(word, reply string) func(string) string {
		return func(words string) string {
			if strings.Contains(words, word) {
				return reply
			}
			return "+OK"
		}
	}
	for _, c := range []struct {
		command string
		answer  func(string) string
		want    string // the reply
		left    string // of the keys a, b and c
		asked   string // of the other server
	}{
		{"migrate h 1 a 2 0", all("+OK"), "+OK", "b c", `SELECT 2, RESTORE a 0 "\x00\x01x"`},
		{"migrate h 1 a 0 0 copy replace", all("+OK"), "+OK", "a b c", `SELECT 0, RESTORE a 0 "\x00\x01x" REPLACE`},
		{`migrate h 1 "" 0 0 auth2 u p keys a none b`, all("+OK"), "+OK", "c", `AUTH u p, SELECT 0, RESTORE a 0 "\x00\x01x", RESTORE b 0 "\x00\x01x"`},
		{"migrate h 1 none 0 0", all("+OK"), "+NOKEY", "a b c", ""},
		{"migrate h 1 a 0 0 auth p", unless("AUTH", "-ERR no"), "-ERR Target instance replied with error: ERR no", "a b c", "AUTH p, SELECT 0"},
		{"migrate h 1 a 0 0 auth p", unless("SELECT", "-ERR no"), "-ERR Target instance replied with error: ERR no", "a b c", "AUTH p, SELECT 0"},
		{`migrate h 1 "" 0 0 keys a b c`, unless("RESTORE b", "-BUSYKEY there"), "-ERR Target instance replied with error: BUSYKEY there", "b",
			`SELECT 0, RESTORE a 0 "\x00\x01x", RESTORE b 0 "\x00\x01x", RESTORE c 0 "\x00\x01x"`},
		{"migrate h 1 a 0 0", unless("RESTORE", ""), "-IOERR error or timeout reading to target instance", "a b c", `SELECT 0, RESTORE a 0 "\x00\x01x"`},
		{`migrate h 1 "" 0 0 keys a b`, unless("RESTORE b", ""), "-IOERR error or timeout reading to target instance", "b c",
			`SELECT 0, RESTORE a 0 "\x00\x01x", RESTORE b 0 "\x00\x01x"`},
		{"migrate h 1 a 0 0", unless("RESTORE", "+QUEUED"), "-IOERR error or timeout reading to target instance", "a b c", `SELECT 0, RESTORE a 0 "\x00\x01x"`},
		{"migrate h 1 a 0 0", unless("RESTORE", "\r\n"), "-IOERR error or timeout reading to target instance", "a b c", `SELECT 0, RESTORE a 0 "\x00\x01x"`},
		{"migrate h 1 a 0 0", unless("RESTORE", "+"+strings.Repeat("x", 2*targetLine)), "-IOERR error or timeout reading to target instance", "a b c",
			`SELECT 0, RESTORE a 0 "\x00\x01x"`},
	} {
		other := &otherServer{answer: c.answer}
		n := newFake(t, 1, Options{Dial: other.dial}).nodes[0]
		ss := n.client()
		n.do(ss, words("mset a x b x c x"))
		got := strings.TrimSpace(string(n.do(ss, words(c.command))))
		var left []string
		for _, k := range []string{"a", "b", "c"} {
			if string(n.do(ss, words("get "+k))) != "$-1\r\n" {
				left = append(left, k)
			}
		}
		other.mu.Lock()
		asked := strings.Join(other.asked, ", ")
		other.mu.Unlock()
		if got != c.want || strings.Join(left, " ") != c.left || asked != c.asked {
			t.Errorf("%s: %q\nleft %s\nasked %s", c.command, got, left, asked)
		}
	}
}

// Keys do not move within a cluster, from database to database either.
func TestMigrateWithinCluster(t *testing.T) {
	t.Parallel()
	for id, want := range map[int]string{2: "-" + errMigrateWithin, 4: "+OK"} {
		other := &otherServer{answer: func(string) string { return "+OK" }, id: fmt.Sprintf("$40\r\n%040x", id)}
		n := newFake(t, 3, Options{Dial: other.dial}).nodes[0]
		if got := n.do(n.client(), words("set a x"), words("migrate h 1 a 1 0")); string(got) != "+OK\r\n"+want+"\r\n" {
			t.Errorf("to node %d of 3: %q", id, got)
		}
	}
}

// What others write to a key while it is under way reaches the other server, too.
func TestMigrateWhileOthersWrite(t *testing.T) {
	t.Parallel()
	var n *fakeNode
	writes := 1
	other := &otherServer{}
	other.answer = func(asked string) string {
		if strings.HasPrefix(asked, "RESTORE") && writes > 0 {
			writes--
			n.do(n.client(), words("set a y"))
		}
		return "+OK"
	}
	n = newFake(t, 1, Options{Dial: other.dial}).nodes[0]
	ss := n.client()
	if got := n.do(ss, words("set a x"), words("migrate h 1 a 0 0"), words("exists a")); string(got) != "+OK\r\n+OK\r\n:0\r\n" {
		t.Errorf("%q", got)
	}
	if got := strings.Join(other.asked, ", "); got != `SELECT 0, RESTORE a 0 "\x00\x01x", RESTORE a 0 "\x00\x01y" REPLACE` {
		t.Error(got)
	}
	writes = 1000
	if got := n.do(ss, words("set a x"), words("migrate h 1 a 0 0"), words("get a")); string(got) != "+OK\r\n-"+errMigrateChanges+"\r\n$1\r\ny\r\n" {
		t.Errorf("%q", got)
	}
}

// All keys stay until the other server has the last one, also if they are too many to be sent under locks.
func TestMigrateDeletesAllKeysTogether(t *testing.T) {
	t.Parallel()
	for _, count := range []int{5, 300} {
		var n *fakeNode
		var keys, pairs string
		for i := range count {
			keys, pairs = keys+fmt.Sprint(" k", i), pairs+fmt.Sprint(" k", i, " x")
		}
		other := &otherServer{answer: func(asked string) string {
			if got := n.do(n.client(), words("exists k0")); string(got) != ":1\r\n" {
				t.Errorf("the first key is gone at %s", asked)
			}
			return "+OK"
		}}
		n = newFake(t, 1, Options{Dial: other.dial}).nodes[0]
		got := n.do(n.client(), words("mset"+pairs), words(`migrate h 1 "" 0 60000 keys`+keys), words("exists"+keys))
		if string(got) != "+OK\r\n+OK\r\n:0\r\n" || len(other.asked) != 1+count {
			t.Errorf("%q after %d commands", got, len(other.asked))
		}
	}
}

// Nobody waits for a large key. What they do to it meanwhile reaches the other server, or the
// client is told that it has not.
func TestMigrateLargeWhileOthersWrite(t *testing.T) {
	t.Parallel()
	for meanwhile, want := range map[string]string{"set a y": "+OK", "del a": "-" + errMigrateGone} {
		var n *fakeNode
		var once sync.Once
		other := &otherServer{answer: func(asked string) string {
			if strings.HasPrefix(asked, "RESTORE") {
				once.Do(func() { n.do(n.client(), words(meanwhile)) })
			}
			return "+OK"
		}}
		n = newFake(t, 1, Options{Dial: other.dial}).nodes[0]
		ss := n.client()
		n.do(ss, words(fmt.Sprintf("setrange a %d x", maxLockedBytes)))
		if got := n.do(ss, words("migrate h 1 a 0 60000"), words("exists a")); string(got) != want+"\r\n:0\r\n" {
			t.Errorf("%s: %q", meanwhile, got)
		}
		if last := other.asked[len(other.asked)-1]; want == "+OK" && last != `RESTORE a 0 "\x00\x01y" REPLACE` {
			t.Errorf("%s: %.50s", meanwhile, last)
		}
	}
}

// A server that cannot be reached, or that says nothing, keeps a client for no longer than it has said.
func TestMigrateTimeout(t *testing.T) {
	t.Parallel()
	silent := &otherServer{answer: func(string) string { <-t.Context().Done(); return "" }}
	refuses := func(context.Context, string) (net.Conn, error) { return nil, &net.OpError{Err: syscall.ECONNREFUSED} }
	late := func(ctx context.Context, _ string) (net.Conn, error) { <-ctx.Done(); return nil, errors.New("late") }
	for _, c := range []struct {
		dial func(context.Context, string) (net.Conn, error)
		want string
	}{{silent.dial, errReading}, {refuses, errWriting}, {late, errConnecting}} {
		n := newFake(t, 1, Options{Dial: c.dial}).nodes[0]
		began := time.Now()
		got := n.do(n.client(), words("set a x"), words("migrate h 1 a 0 10"), words(`migrate "" 1 a 0 10`), words("get a"))
		if string(got) != fmt.Sprintf("+OK\r\n-%s\r\n-%s\r\n$1\r\nx\r\n", c.want, errConnecting) || time.Since(began) > 5*time.Second {
			t.Errorf("%q after %v", got, time.Since(began))
		}
	}
}
