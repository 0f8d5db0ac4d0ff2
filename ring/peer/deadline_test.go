package peer

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A call waits as long as its peer says that it is busy, but no longer than its
// DeadlineExtension allows.
func TestBusyPeerExtendsDeadline(t *testing.T) {
	const deadline, most = 500, 3 * time.Second // ms
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			words int // one each 100 ms
			why   Delay
			took  time.Duration
			want  error
			after time.Duration
		}{
			{words: 19, why: Busy, took: 2 * time.Second, after: 2 * time.Second},
			{words: 2, why: Busy, took: 2 * time.Second, want: ErrTimeout, after: deadline * time.Millisecond},
			{words: 10, why: Busy, took: 2 * time.Second, want: ErrTimeout, after: time.Second + busyExtension},
			{words: 19, why: DiskHangs, took: 2 * time.Second, want: ErrTimeout, after: deadline * time.Millisecond},
			{words: 3, why: DiskHangs, took: 400 * time.Millisecond, after: 400 * time.Millisecond},
			{words: 39, why: Busy, took: 4 * time.Second, want: ErrTimeout, after: most},
		} {
			n := newNetwork()
			a, _ := n.pair(t, nil, func(r *Request) {
				go func() {
					for i := range int(c.took / (100 * time.Millisecond)) {
						time.Sleep(100 * time.Millisecond)
						if i < c.words {
							r.Delayed(c.why)
						}
					}
					r.Reply(nil)
					r.Delayed(c.why) // arrives too late, and is ignored
				}()
			}, func(o *Options) {
				o.DeadlineExtension = func(uint8) DeadlineExtension { return DeadlineExtension{Max: most} }
			})
			began := time.Now()
			o := <-start(t, a, "b", "x", deadline)
			if o.err == nil && o.delay != c.why {
				t.Errorf("it was told %v, not %v", o.delay, c.why)
			}
			if took := o.at.Sub(began); o.err != c.want || took < c.after || took > c.after+3*sweepEvery {
				t.Errorf("%d words: %v after %v", c.words, o.err, took)
			}
			time.Sleep(most)
		}
	})
}

// Calls wait at a busy peer, however long its queue is, but not at a peer that has stopped
// answering.
func TestBusyIsNotBroken(t *testing.T) {
	const each, idle, calls, deadline = 200 * time.Millisecond, 250 * time.Millisecond, 12, 500 // ms
	synctest.Test(t, func(t *testing.T) {
		queue := make(chan *Request, 100)
		n := newNetwork()
		a, _ := n.pair(t, nil, func(r *Request) { queue <- r }, func(o *Options) {
			o.DeadlineExtension = func(uint8) DeadlineExtension { return DeadlineExtension{Max: 20 * each, Idle: idle} }
		})
		work := func(n int) {
			for range n {
				time.Sleep(each)
				(<-queue).Reply(nil)
			}
		}
		var got []<-chan outcome
		for range calls {
			got = append(got, start(t, a, "b", "x", deadline))
		}
		work(calls)
		for i, g := range got {
			if o := <-g; o.err != nil {
				t.Errorf("call %d: %v", i, o.err)
			}
		}

		began := time.Now()
		stuck := start(t, a, "b", "x", deadline)
		time.Sleep(idle) // since the last answer
		if o := <-stuck; o.err != ErrTimeout || o.at.Sub(began) > deadline*time.Millisecond+2*sweepEvery {
			t.Errorf("%v after %v", o.err, o.at.Sub(began))
		}
		late := start(t, a, "b", "x", deadline) // busy with other calls for longer than the extension allows
		for range 25 {
			start(t, a, "b", "y", 60_000)
		}
		<-queue
		<-queue // neither is ever answered
		work(25)
		if o := <-late; o.err != ErrTimeout {
			t.Errorf("it was waited for too long: %v", o.err)
		}
	})
}

// Calls to a suspected peer fail early, unless its replies were slow already: then it may only
// be overloaded.
func TestSilentPeerIsGivenUp(t *testing.T) {
	const suspect, idle = 500 * time.Millisecond, time.Second
	for _, c := range []struct{ took, after time.Duration }{
		{time.Millisecond, suspect},
		{60 * time.Millisecond, suspect}, // a loaded machine does not extend the wait
		{160 * time.Millisecond, 800 * time.Millisecond},
		{2 * time.Second, idle},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork()
			a, _ := n.pair(t, nil, func(r *Request) { time.AfterFunc(c.took, func() { r.Reply(nil) }) }, func(o *Options) {
				o.DeadlineExtension = func(uint8) DeadlineExtension {
					return DeadlineExtension{Max: 4 * time.Second, Idle: idle, Suspect: suspect}
				}
			})
			if o := <-start(t, a, "b", "x", 4000); o.err != nil {
				t.Fatal(o.err)
			}
			time.Sleep(5 * time.Second) // nothing was asked of it
			n.freeze()
			began := time.Now()
			o := <-start(t, a, "b", "x", 400)
			if took := o.at.Sub(began); o.err != ErrTimeout || took < c.after || took > c.after+sweepEvery {
				t.Errorf("answers took %v: %v after %v", c.took, o.err, took)
			}
		})
	}
}

// A call ends at its deadline even if the peer answered another call before it fell silent,
// whenever the second call is made.
func TestPeerThatFallsSilentIsGivenUpInTime(t *testing.T) {
	const deadline = 500 // ms
	for _, askedAgain := range []time.Duration{90 * time.Millisecond, 300 * time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork()
			a, _ := n.pair(t, nil, func(r *Request) {
				if string(r.Body) == "answered" {
					time.AfterFunc(60*time.Millisecond, func() { r.Reply(nil) })
				}
			}, func(o *Options) {
				o.DeadlineExtension = func(uint8) DeadlineExtension {
					return DeadlineExtension{Max: 6 * time.Second, Idle: time.Second, Suspect: 400 * time.Millisecond}
				}
			})
			began := time.Now()
			stuck := start(t, a, "b", "x", deadline)
			if o := <-start(t, a, "b", "answered", deadline); o.err != nil {
				t.Fatal(o.err)
			}
			n.freeze()
			time.Sleep(askedAgain)
			start(t, a, "b", "x", deadline)
			if o := <-stuck; o.err != ErrTimeout || o.at.Sub(began) > deadline*time.Millisecond+sweepEvery {
				t.Errorf("asked again after %v: %v after %v", askedAgain, o.err, o.at.Sub(began))
			}
		})
	}
}

// Calls to a peer fail early even if the peer was frozen recently: a freeze does not count as
// slowness.
func TestPeerThatWasFrozenIsGivenUp(t *testing.T) {
	const suspect, idle = 500 * time.Millisecond, time.Second
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, func(r *Request) { r.Reply(nil) }, func(o *Options) {
			o.DeadlineExtension = func(uint8) DeadlineExtension {
				return DeadlineExtension{Max: 6 * time.Second, Idle: idle, Suspect: suspect}
			}
		})
		for i := range 5 {
			if o := <-start(t, a, "b", "x", 500); o.err != nil {
				t.Fatal(o.err)
			}
			thaw := n.freeze()
			began := time.Now()
			o := <-start(t, a, "b", "x", 500)
			if took := o.at.Sub(began); o.err != ErrTimeout || took > idle+pingAfter+3*sweepEvery {
				t.Errorf("freeze %d: %v after %v", i+1, o.err, took)
			}
			time.Sleep(3 * time.Second)
			thaw()
			time.Sleep(time.Second)
		}
	})
}

// slowConn reads 64 KiB every 100 ms.
type slowConn struct{ net.Conn }

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 64<<10)])
	if n > 1<<10 {
		time.Sleep(100 * time.Millisecond)
	}
	return n, err
}

// A call does not time out while its large reply is arriving.
func TestLargeReplyExtendsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, func(r *Request) { r.Reply(make([]byte, 1<<20)) }, func(o *Options) {
			o.DeadlineExtension = func(uint8) DeadlineExtension { return DeadlineExtension{Max: 3 * time.Second} }
			dial := o.Dial
			o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				return slowConn{conn}, err
			}
		})
		began := time.Now()
		if o := <-start(t, a, "b", "", 500); o.err != nil || time.Since(began) < time.Second {
			t.Errorf("%v after %v", o.err, time.Since(began))
		}
	})
}
