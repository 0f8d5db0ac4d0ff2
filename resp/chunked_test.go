package resp

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/storage/testenv"
)

// spoolMemory is how many bytes an output.Spool keeps in memory.
const spoolMemory = 1 << 20

const mebibyte = 1 << 20

// Snapshot is never needed: the fake keeps all cells whole.
func (n *fakeNode) Snapshot(wire.Key) (*collection.Snapshot, error) {
	return nil, errors.ErrUnsupported
}

// An MGET beyond the limit is refused when a small part of it has been built, whether it is
// planned at once or in pieces, and whichever node has the value.
func TestLongMGetIsRefusedEarly(t *testing.T) {
	t.Parallel()
	for _, n := range newFake(t, 2, Options{}).nodes {
		ss := n.client()
		n.server.MaxReply = 3 * maxReadSize
		n.do(ss, words("SET k "+strings.Repeat("v", 3*maxReadSize/1000)))
		for _, keys := range []int{1001, 3 * coordinator.MaxCalls} {
			b := n.server.getBatch(t.Context(), ss)
			b.run([]proto.Request{{Args: words("MGET" + strings.Repeat(" k", keys))}, {Args: words("PING")}})
			want := "-ERR the reply is larger than the limit of 25165824 bytes: ask for fewer keys at a time\r\n+PONG\r\n"
			if string(b.buf) != want || cap(b.buf) > 2*maxReadSize {
				t.Errorf("%d keys at %s: %.100q in a buffer of %d bytes", keys, n.name, b.buf, cap(b.buf))
			}
		}
	}
}

// A long reply is made as fast as its client reads. Messages for that client wait behind it, and
// other clients wait for nothing.
func TestLongReplyWaitsForItsReader(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, ask := range map[string]string{
		"MGET":  "MGET" + strings.Repeat(" k", 40),
		"HMGET": "HMGET h" + strings.Repeat(" f", 40),
	} {
		synctest.Test(t, func(t *testing.T) {
			l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit, s.SubscriberLimit = 2*mebibyte, output.Limit{} })})
			value := strings.Repeat("v", mebibyte)
			n.do(n.client(), words("SET k "+value), words("HSET h f "+value))
			c, other := newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.1"))
			c.say("HELLO 3")
			c.say("SUBSCRIBE news")
			fmt.Fprint(c, ask+"\r\n")
			time.Sleep(time.Second)
			if unread := n.server.Stats().Unread; unread == 0 || unread > maxReadSize+2*mebibyte {
				t.Errorf("%s: %d bytes wait", name, unread)
			}
			settings := *n.server.Settings() // a push to a client that takes all room would cut it off
			settings.TotalOutputLimit = 1 << 30
			n.server.opts.Settings.Store(&settings)
			if got := other.say("PUBLISH news hello"); got[0] != ":1\r\n" {
				t.Errorf("%s: another client got %q", name, got)
			}
			if got := c.hear(); got != "*40\r\n"+strings.Repeat("$1048576\r\n"+value+"\r\n", 40) {
				t.Errorf("%s: a reply of %d bytes", name, len(got))
			}
			if got := c.hear(); !strings.Contains(got, "hello") {
				t.Errorf("%s: then %.80q", name, got)
			}
			fmt.Fprint(c, "CLIENT REPLY OFF\r\n"+ask+"\r\n")
			if got := c.say("CLIENT REPLY ON"); got[0] != "+OK\r\n" {
				t.Errorf("%s: after a reply that is not wanted: %.80q", name, got)
			}
			c.Close()
			other.Close()
			if err := stop(); err != nil {
				t.Error(err)
			}
		})
	}
}

// An error is the whole reply of an MGET, however late it comes.
func TestLongReplyIsNeverTorn(t *testing.T) {
	t.Parallel()
	value := strings.Repeat("v", 10_000)
	ask := "MGET" + strings.Repeat(" k", 2*coordinator.MaxCalls) + " last\r\nPING\r\n"
	for _, failsAtRead := range []int32{1, 2} { // the first read is that of its length
		n := newFake(t, 1, Options{}).nodes[0]
		n.do(n.client(), words("SET k "+value))
		var reads atomic.Int32
		n.fault = func(_ string, key []byte) error {
			if string(key) == "last" && reads.Add(1) == failsAtRead {
				return &route.NoQuorumError{Op: route.OpRead, Need: 2}
			}
			return nil
		}
		c := dialTCP(t, n)()
		fmt.Fprint(c, ask)
		if first, second := c.hear(), c.hear(); !strings.HasPrefix(first, "-NOQUORUM") || second != "+PONG\r\n" {
			t.Errorf("%.80q, %.80q", first, second)
		}
	}
}

// smallDisk is a temporary file that takes a limited number of bytes.
type smallDisk struct {
	data   []byte
	room   int
	closed bool
}

func (f *smallDisk) Write(p []byte) (int, error) {
	n := min(len(p), f.room-len(f.data))
	if f.data = append(f.data, p[:n]...); n < len(p) {
		return n, errDisk
	}
	return n, nil
}

func (f *smallDisk) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(f.data).ReadAt(p, at)
}

func (f *smallDisk) Close() error { f.closed = true; return nil }

func TestLongKeysReplyWaitsOnDisk(t *testing.T) {
	t.Parallel()
	const keys, length = 50, 50_000
	var file *smallDisk
	n := newFake(t, 1, Options{TempFile: func() (output.TempFile, error) { return file, nil }}).nodes[0]
	ss, want := n.client(), fmt.Sprintf("*%d\r\n", keys)
	for i := range keys {
		key := fmt.Sprintf("{k}%0*d", length-3, i)
		n.do(ss, [][]byte{[]byte("SET"), []byte(key), []byte("v")})
		want += fmt.Sprintf("$%d\r\n%s\r\n", length, key)
	}
	for _, room := range []int{1 << 30, 3 * spoolMemory / 2, 0} { // a full disk is no reason to fail
		file = &smallDisk{room: room}
		if got := n.do(ss, words("KEYS *")); string(got) != want || !file.closed || len(file.data) < min(room, len(want)-spoolMemory) {
			t.Errorf("room for %d bytes: %d of %d bytes, %d on disk, closed: %v", room, len(got), len(want), len(file.data), file.closed)
		}
	}
	file, n.server.MaxReply = &smallDisk{}, 2*spoolMemory
	if got := n.do(ss, words("KEYS *")); !bytes.HasPrefix(got, []byte("-ERR the reply is larger than the limit of 2097152 bytes")) || !file.closed {
		t.Errorf("without a disk, beyond the limit: %.100q", got)
	}
}
