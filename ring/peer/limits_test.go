package peer

import (
	"bytes"
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

func TestTooManyInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		held := make(chan *Request, 100)
		a, _ := n.pair(t, nil, func(r *Request) { held <- r }, func(o *Options) { o.MaxInFlight = 10 })
		for range 10 {
			start(t, a, "b", "x", 500)
		}
		o := <-start(t, a, "b", "one too many", 500)
		if o.err != ErrOverloaded || !NotSent(o.err) {
			t.Errorf("%+v", o)
		}
		synctest.Wait()
		// The calls time out on this end, but the other end is still serving them.
		time.Sleep(time.Second)
		if o := <-start(t, a, "b", "too many over there", 500); o.err != ErrOverloaded {
			t.Errorf("%+v", o)
		}
		if len(held) != 10 {
			t.Errorf("%d requests were run", len(held))
		}
		(<-held).Reply(nil)
		again := start(t, a, "b", "x", 500)
		synctest.Wait()
		for range 10 {
			(<-held).Reply(nil)
		}
		if o := <-again; o.err != nil {
			t.Errorf("%+v", o)
		}
	})
}

func TestTooMuchQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, nil, func(o *Options) { o.MaxQueued, o.MaxFrame = 10<<10, 20<<10 })
		n.freeze()
		sent := 0
		for {
			c := start(t, a, "b", string(make([]byte, 1000)), 60_000)
			synctest.Wait()
			if len(c) > 0 {
				if o := <-c; o.err != ErrOverloaded {
					t.Errorf("%+v", o)
				}
				break
			}
			sent++
		}
		if q := dialledStats(t, a, "b", Foreground).QueuedBytes; q > 10<<10 || q < 9<<10 || sent < 9 {
			t.Errorf("%d bytes queued by %d calls", q, sent)
		}
		if !a.Up("b") || dialledStats(t, a, "b", Foreground).Overloads != 1 {
			t.Error("overload is not to be down")
		}
		c := make(chan Reply, 1)
		a.Call("b", Bulk, 1, make([]byte, 20<<10), time.Time{}, func(r Reply) { c <- r })
		if r := <-c; r.Err != ErrTooLarge || !NotSent(r.Err) {
			t.Errorf("%+v", r)
		}
	})
}

// The largest frame passes, though it is more than may be queued. A larger reply is
// reported as lost, because its request was run.
func TestLargestFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		extra := 0
		limits := func(o *Options) { o.MaxQueued, o.MaxFrame = 64<<10, 1<<20 }
		a, _ := n.pair(t, nil, func(r *Request) { r.Reply(append(bytes.Clone(r.Body), make([]byte, extra)...)) }, limits)
		body := string(bytes.Repeat([]byte("x"), 1<<20-maxOverhead+prefixLen))
		if o := <-start(t, a, "b", body, 500); o.err != nil || o.body != body {
			t.Errorf("%d bytes, %v", len(o.body), o.err)
		}
		extra = 1
		if o := <-start(t, a, "b", body, 500); !errors.Is(o.err, ErrLost) || NotSent(o.err) {
			t.Errorf("%d bytes, %v", len(o.body), o.err)
		}
		if o := <-start(t, a, "b", "x", 500); o.err != nil {
			t.Errorf("then: %v", o.err)
		}
	})
}

// lateWriter's long writes return only some time after the other end has read them.
type lateWriter struct{ net.Conn }

func (c lateWriter) Write(b []byte) (int, error) {
	if len(b) > 1<<10 { // not the handshake
		defer time.Sleep(time.Millisecond)
	}
	return c.Conn.Write(b)
}

// A large request that was answered leaves room for the next one, even before its write has returned.
func TestLargeFramesOneAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, nil, func(o *Options) {
			o.MaxQueued = 64 << 10
			o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				c, err := n.dial(ctx, addr)
				return lateWriter{c}, err
			}
		})
		for i := range 3 {
			if o := <-start(t, a, "b", string(make([]byte, 3<<19)), 500); o.err != nil {
				t.Errorf("request %d: %v", i, o.err)
			}
		}
	})
}

// raw opens a connection to a node and introduces itself as name, as a peer would, to
// misbehave afterwards. It returns after the handshake, when the node has accepted the
// connection or closed it. It must run in a bubble.
func (n *network) raw(t *testing.T, to, name string, class Class) net.Conn {
	t.Helper()
	c, err := n.dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Self: Identity{Cluster: 1, Name: name, Actor: uint64(name[0])}}.withDefaults()
	if _, _, err := clientHandshake(c, &o, hello{class: class, whom: to}, string(o.secrets()[0])); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	synctest.Wait()
	return c
}

// closedByNow fails the test unless the other end has closed c already.
func closedByNow(t *testing.T, c net.Conn) {
	t.Helper()
	began := time.Now()
	if _, err := c.Read(make([]byte, 1)); err == nil || time.Since(began) > 0 {
		t.Errorf("still open: read %v after %v", err, time.Since(began))
	}
}

// A peer that keeps sending requests but never reads the replies gets backpressure, and is then
// disconnected. Memory stays bounded.
func TestUnreadRepliesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		const limit = 64 << 10
		served := 0
		b, _ := n.node(t, "b", func(r *Request) { served++; r.Reply(make([]byte, 1000)) }, func(o *Options) { o.MaxQueued = limit })
		c := n.raw(t, "b", "a", Foreground)
		go func() {
			for id := uint64(1); ; id++ {
				f := appendFrame(nil, frame{typ: frameRequest, id: id})
				addChecksums(f)
				if _, err := c.Write(f); err != nil {
					return
				}
			}
		}()
		synctest.Wait()
		s := b.Stats()
		if len(s) != 1 || s[0].QueuedBytes > limit/4+2000 || served > 20 {
			t.Errorf("%d served: %+v", served, s)
		}
		time.Sleep(writeTimeout)
		synctest.Wait()
		if s := b.Stats(); len(s) != 0 {
			t.Errorf("still there: %+v", s)
		}
	})
}

// Replies beyond the limit are dropped, and their callers are told so.
func TestTooManyReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		held := make(chan *Request, 100)
		a, b := n.pair(t, nil, func(r *Request) { held <- r }, func(o *Options) { o.MaxQueued = 10 << 10 })
		var got []<-chan outcome
		for range 100 {
			got = append(got, start(t, a, "b", "", 3000))
		}
		synctest.Wait()
		thaw := n.freeze()
		for range 100 {
			(<-held).Reply(make([]byte, 1000))
		}
		for _, s := range b.Stats() {
			if s.QueuedBytes > 10<<10+100*maxOverhead {
				t.Errorf("%d bytes queued", s.QueuedBytes)
			}
		}
		thaw()
		lost := 0
		for _, c := range got {
			switch o := <-c; {
			case errors.Is(o.err, ErrLost):
				lost++
			case o.err != nil:
				t.Errorf("%+v", o)
			}
		}
		if lost < 80 || lost == 100 {
			t.Errorf("%d replies lost", lost)
		}
		again := start(t, a, "b", "", 500)
		(<-held).Reply(nil)
		if o := <-again; o.err != nil {
			t.Errorf("then: %v", o.err)
		}
	})
}

// An invalid frame ends its own connection, and no other.
func TestProtocolErrorEndsOneConnection(t *testing.T) {
	bad := map[string]func() []byte{
		"garbage":  func() []byte { return []byte("GET / HTTP/1.1\r\nHost: b\r\n\r\n") },
		"checksum": func() []byte { return appendFrame(nil, frame{typ: frameRequest, id: 1}) },
		"a reply":  func() []byte { f := appendFrame(nil, frame{typ: frameReply, id: 1}); addChecksums(f); return f },
		"no type":  func() []byte { f := appendFrame(nil, frame{typ: 99, id: 1}); addChecksums(f); return f },
		"clock": func() []byte {
			f := appendFrame(nil, frame{typ: framePing, clock: hlc.MaxTimestamp})
			addChecksums(f)
			return f
		},
		"huge": func() []byte { return []byte{0, 0, 0, 0x7f, 1, 2, 3, 4} },
	}
	for name, frame := range bad {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				held := make(chan *Request, 1)
				a, b := n.pair(t, nil, func(r *Request) { held <- r })
				waiting := start(t, a, "b", "x", 500)
				c := n.raw(t, "b", "mad", Bulk)
				c.Write(frame())
				if _, err := c.Read(make([]byte, 1)); err == nil {
					t.Error("it was answered")
				}
				synctest.Wait()
				for _, s := range b.Stats() {
					if s.Name == "mad" {
						t.Errorf("still there: %+v", s)
					}
				}
				(<-held).Reply(nil)
				if o := <-waiting; o.err != nil {
					t.Errorf("another connection: %v", o.err)
				}
			})
		})
	}
}

// A dialler that gets an invalid reply loses only that connection, and the calls on it.
func TestProtocolErrorInReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		ln := n.listen("mad")
		a, _ := n.node(t, "a", nil)
		go func() {
			o := Options{Self: Identity{Cluster: 1, Name: "mad"}}.withDefaults()
			for {
				c, err := ln.Accept()
				if err != nil {
					return
				}
				if _, _, err := serverHandshake(c, &o); err != nil {
					continue
				}
				go func() {
					defer c.Close()
					c.Read(make([]byte, 100))
					f := appendFrame(nil, frame{typ: frameRequest, id: 1})
					addChecksums(f)
					c.Write(f)
				}()
			}
		}()
		t.Cleanup(func() { ln.Close() })
		a.SetPeers(map[string]string{"mad": "mad"})
		synctest.Wait()
		if o := <-start(t, a, "mad", "x", 500); o.err != ErrLost {
			t.Errorf("%+v", o)
		}
		if !dialledStats(t, a, "mad", Bulk).Connected {
			t.Error("the other connection is gone too")
		}
	})
}

// Replies that are larger than the queue's limit are not dropped because of other replies, nor are
// small replies because of them.
func TestLargeAndSmallRepliesShareAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		sizes := []int{100, 30 << 10, 100, 30 << 10, 100}
		held := make(chan *Request, len(sizes))
		a, _ := n.pair(t, nil, func(r *Request) { held <- r }, func(o *Options) { o.MaxQueued, o.MaxFrame = 10<<10, 100<<10 })
		var got []<-chan outcome
		for range sizes {
			got = append(got, start(t, a, "b", "", 3000))
		}
		synctest.Wait()
		thaw := n.freeze()
		for _, size := range sizes {
			(<-held).Reply(make([]byte, size))
		}
		thaw()
		for i, c := range got {
			if o := <-c; o.err != nil {
				t.Errorf("reply %d: %v", i, o.err)
			}
		}
	})
}
