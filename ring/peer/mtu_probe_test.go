package peer

import (
	"context"
	"crypto/x509"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// blackHole is a connection that stalls at its first large write.
type blackHole struct {
	net.Conn
	isStalled bool
}

func (c *blackHole) Write(b []byte) (int, error) {
	if c.isStalled = c.isStalled || len(b) > 1000; c.isStalled {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// With TLS, no connection opens at all. That must not look like a peer that is silent.
func TestProbeFindsBlackHoleBeneathTLS(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ca := newNetwork(), newAuthority(t, "nodes")
		withTLS := func(o *Options) {
			o.TLS = mutual(ca.sign(t, func(c *x509.Certificate) { c.DNSNames = []string{"a", "b", "silent"} }), ca.pool)
			o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := n.dial(ctx, addr)
				if err != nil {
					return nil, err
				}
				return &blackHole{Conn: conn, isStalled: addr == "silent"}, nil
			}
		}
		a, _ := n.node(t, "a", nil, withTLS)
		n.node(t, "b", nil, withTLS)
		n.node(t, "silent", nil, withTLS)
		a.SetPeers(map[string]string{"b": "b", "silent": "silent"})
		time.Sleep(15 * time.Second)
		for name, want := range map[string]bool{"b": true, "silent": false} {
			if s := dialledStats(t, a, name, Foreground); s.DropsLargePackets != want {
				t.Errorf("%+v", s)
			}
		}
	})
}
