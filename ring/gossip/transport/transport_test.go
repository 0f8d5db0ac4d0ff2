package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"log"
	"net"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// node is a memberlist on a network in memory.
type node struct {
	*memberlist.Memberlist
	transport *Transport
	addr      string
	state     []byte      // that it pushes
	received  chan []byte // user messages and other nodes' states
}

func (n *node) NodeMeta(int) []byte               { return bytes.Repeat([]byte("m"), memberlist.MetaMaxSize) }
func (n *node) GetBroadcasts(_, _ int) [][]byte   { return nil }
func (n *node) LocalState(bool) []byte            { return n.state }
func (n *node) MergeRemoteState(b []byte, _ bool) { n.NotifyMsg(b) }

func (n *node) NotifyMsg(b []byte) {
	select {
	case n.received <- bytes.Clone(b):
	default:
	}
}

func newNetwork() *memnet.Network { return memnet.New(1, time.Millisecond, time.Millisecond) }

// startNode runs a node until the test ends; key may be nil. It must run in a bubble.
func startNode(t *testing.T, network *memnet.Network, ip string, key, state []byte) *node {
	t.Helper()
	n := &node{addr: ip + ":7946", state: state, received: make(chan []byte, 8)}
	inner, err := network.Host(ip, ip).Gossip(n.addr)
	if err != nil {
		t.Fatal(err)
	}
	n.transport = Start(inner, Options{Encrypted: key != nil, Limiter: NewLimiter(0, nil)})
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Delegate, c.SecretKey, c.EnableCompression = ip, n.transport, n, key, false
	c.Logger = log.New(io.Discard, "", 0)
	if n.Memberlist, err = memberlist.Create(c); err != nil {
		t.Fatal(err)
	}
	n.transport.AcceptStreams()
	t.Cleanup(func() {
		if err := n.Shutdown(); err != nil {
			t.Error(err)
		}
		n.transport.AwaitStreams()
		time.Sleep(time.Minute) // memberlist's timers
	})
	return n
}

// send opens a stream, and writes data to it as far as the other end lets it.
func send(t *testing.T, from *memnet.Host, to *node, data []byte) net.Conn {
	t.Helper()
	c, err := from.Dial(t.Context(), to.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_, _ = c.Write(data)
	return c
}

func isClosed(c net.Conn) bool {
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	_, err := c.Read(make([]byte, 1))
	var timeout net.Error
	return !errors.As(err, &timeout) || !timeout.Timeout()
}

func encryptedHeader(length int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{typeEncrypted}, uint32(length)), cipherGCM)
}

var testKey = bytes.Repeat([]byte("k"), 32)

// Whatever memberlist itself sends gets through, in every size of MessagePack's lengths.
func TestRealMessagesPass(t *testing.T) {
	t.Parallel()
	for _, key := range [][]byte{nil, testKey} {
		for _, size := range []int{1, 200, 1000, 40_000, 1 << 20} {
			synctest.Test(t, func(t *testing.T) {
				network, data := newNetwork(), bytes.Repeat([]byte{typeCompress}, size)
				a, b := startNode(t, network, "10.0.0.1", key, data), startNode(t, network, "10.0.0.2", key, nil)
				_, err := a.Join([]string{b.addr})
				err = errors.Join(err, a.SendReliable(b.LocalNode(), data), a.SendBestEffort(b.LocalNode(), data[:min(size, 1000)]))
				time.Sleep(5 * time.Second)
				if err != nil || len(b.received) != 3 || !bytes.Equal(<-b.received, data) || a.GetHealthScore() != 0 {
					t.Errorf("%d bytes, key %q: %v, %d messages, health %d", size, key, err, len(b.received), a.GetHealthScore())
				}
			})
		}
	}
}

// hostileStreams would each make memberlist allocate megabytes or more.
var hostileStreams = map[string]string{
	"a million nodes":     "\x06\x81\xa5Nodes\xd2\x00\x10\x00\x00" + strings.Repeat("\x80", 100),
	"a large state":       "\x06\x81\xacUserStateLen\xd2\x01\x30\x00\x00",
	"a large message":     "\x08\x81\xaaUserMsgLen\xd2\x01\x30\x00\x00",
	"a huge name":         "\x00\x81\xa4Node\xdb\xff\xff\xff\xff",
	"a huge extension":    "\x00\x81\xa1x\xc9\x7f\xff\xff\xff\x01",
	"deep nesting":        "\x00\x81\xa1x" + strings.Repeat("\x91", 1000),
	"compression":         "\x09\x82\xa4Algo\x00\xa3Buf\xa1x",
	"a large ciphertext":  string(encryptedHeader(maxMessage - 5)),
	"a huge ciphertext":   string(encryptedHeader(1<<31 - 1)),
	"an empty ciphertext": "\x0a\x00\x00\x00\x00",
	"the padded cipher":   "\x0a\x00\x00\x00\x02\x00x",
}

// Not parallel: it measures the allocations of the process.
func TestAnnouncedLengthsCostNothing(t *testing.T) {
	for name, data := range hostileStreams {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := readMessage(strings.NewReader(data))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated > 64<<10 {
			t.Errorf("%s: %v, after allocating %d bytes", name, err, allocated)
		}
	}
}

func TestPacketsThatAreDropped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		packet    string
		encrypted bool
	}{
		"empty":                    {packet: ""},
		"too long":                 {packet: strings.Repeat("\x01", maxPacket+1), encrypted: true},
		"the padded cipher":        {packet: strings.Repeat("\x00", 100), encrypted: true},
		"compressed":               {packet: "\x09x"},
		"compressed, checksummed":  {packet: "\x0cCRC!\x09x"},
		"compressed, in compounds": {packet: "\x07\x02\x00\x01\x00\x06\x00\x07\x01\x00\x02\x09x"},
		"a cut compound":           {packet: "\x07\x02\x00\x01\x00\x09\x00\x00"},
	} {
		if acceptsPacket([]byte(c.packet), c.encrypted) {
			t.Errorf("%s: accepted", name)
		}
	}
}

// Idle streams give way to a node, and end by themselves.
func TestIdleStreamsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork()
		a, b := startNode(t, network, "10.0.0.1", testKey, nil), startNode(t, network, "10.0.0.2", testKey, nil)
		stranger := network.Host("stranger", "10.0.0.9")
		for range 2 * maxIncoming {
			send(t, stranger, b, nil)
		}
		if _, err := a.Join([]string{b.addr}); err != nil {
			t.Error(err)
		}
		if s := b.transport.opts.Limiter.Stats(); s.Pending > maxIncoming || s.Evicted < maxIncoming {
			t.Errorf("%+v", s)
		}
		time.Sleep(incomingTimeout + time.Second)
		if s := b.transport.opts.Limiter.Stats(); s.Pending != 0 {
			t.Errorf("after the timeout: %+v", s)
		}
	})
}

// When the streams have received too much together, the largest one ends.
func TestBufferedBytesAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork()
		n, stranger := startNode(t, network, "10.0.0.1", testKey, nil), network.Host("stranger", "10.0.0.9")
		var streams []net.Conn
		for _, size := range []int{100, maxBuffered * 3 / 4, maxBuffered / 2} {
			streams = append(streams, send(t, stranger, n, append(encryptedHeader(maxMessage-5), make([]byte, size)...)))
			time.Sleep(100 * time.Millisecond)
		}
		for i, want := range []bool{false, true, false} {
			if got := isClosed(streams[i]); got != want {
				t.Errorf("stream %d is closed: %v", i, got)
			}
		}
	})
}

// FuzzMemberlist sends the same bytes as a stream and as a packet to a node without a secret.
// Neither this package nor memberlist behind it may panic, and a message is never changed.
func FuzzMemberlist(f *testing.F) {
	for _, data := range hostileStreams {
		f.Add([]byte(data))
	}
	const node = "\x87\xa4Addr\xa4\x0a\x00\x00\x07\xabIncarnation\x01\xa4Meta\xc0\xa4Name\xa1x\xa4Port\xcd\x1f\x0a\xa5State\x00\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00"
	f.Add([]byte("\x06\x83\xa4Join\xc3\xa5Nodes\x01\xacUserStateLen\x02" + node + "hi"))
	f.Add([]byte("\x04" + strings.Replace(node, "Name", "Node", 1)))
	f.Add([]byte("\x08\x81\xaaUserMsgLen\x02hi"))
	f.Add([]byte("\x07\x01\x00\x09\x00\x81\xa5SeqNo\x01"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if message, err := readMessage(bytes.NewReader(data)); err == nil && !bytes.HasPrefix(data, bytes.Join(message, nil)) {
			t.Errorf("read %q", message)
		}
		synctest.Test(t, func(t *testing.T) {
			network := newNetwork()
			n, stranger := startNode(t, network, "10.0.0.1", nil, nil), startNode(t, network, "10.0.0.9", nil, nil)
			c, err := stranger.transport.DialTimeout(n.addr, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			_, _ = c.Write(data)
			_, _ = stranger.transport.WriteTo(data, n.addr)
			time.Sleep(time.Second)
		})
	})
}
