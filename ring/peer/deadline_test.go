package peer

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A patient call outlasts any hiccup. Beyond that it waits only for a peer that lives, and whose disk works.
func TestPatience(t *testing.T) {
	const deadline, most = 500 * time.Millisecond, 6 * time.Second
	for _, c := range []struct {
		name                   string
		patience, work, frozen time.Duration
		why                    Delay
		want                   error
		after                  time.Duration
	}{
		{name: "no patience", work: time.Second, why: Busy, want: ErrTimeout, after: deadline},
		{name: "busy", patience: most, work: 5 * time.Second, why: Busy, after: 5 * time.Second},
		{name: "too busy to say so", patience: most, work: 5 * time.Second, after: 5 * time.Second},
		{name: "busy for too long", patience: most, work: 7 * time.Second, why: Busy, want: ErrTimeout, after: most},
		{name: "a stalled disk", patience: most, work: 3 * time.Second, why: DiskHangs, after: 3 * time.Second},
		{name: "a hung disk", patience: most, work: 5 * time.Second, why: DiskHangs, want: ErrTimeout, after: MaxHiccup},
		{name: "paused", patience: most, frozen: 3 * time.Second, after: 3 * time.Second},
		{name: "frozen", patience: most, frozen: 5 * time.Second, want: ErrTimeout, after: MaxHiccup},
	} {
		for idle := time.Duration(0); idle < 2*keepAliveEvery; idle += 700 * time.Millisecond { // the connection must last too
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				a, _ := n.pair(t, nil, func(r *Request) {
					r.Delayed(c.why)
					time.AfterFunc(c.work, func() {
						r.Reply(nil)
						r.Delayed(Busy) // arrives too late, and is ignored
					})
				}, func(o *Options) { o.Patience = func(uint8) time.Duration { return c.patience } })
				if time.Sleep(idle); c.frozen > 0 {
					time.AfterFunc(c.frozen, n.freeze())
				}
				began := time.Now()
				o := <-start(t, a, "b", "x", 500)
				if took := o.at.Sub(began); !errors.Is(o.err, c.want) || o.delay != c.why || took < c.after || took > c.after+3*sweepEvery {
					t.Errorf("%s, idle for %v: %v after %v, for the reason %v", c.name, idle, o.err, took, o.delay)
				}
				time.Sleep(most)
			})
		}
	}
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
			o.Patience = func(uint8) time.Duration { return 3 * time.Second }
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
