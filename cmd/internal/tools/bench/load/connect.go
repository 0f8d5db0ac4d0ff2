package load

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// Subscribers is how many connections send Request.Subscribe.
const Subscribers = 6

// connect returns the connections of each client, ready for a load of some length. It starts the load's
// subscribers too. All connections are closed when the context ends.
func (s Servers) connect(ctx context.Context, l Load, length time.Duration, subscribers *sync.WaitGroup) ([]router, error) {
	if err := s.loadScript(ctx, l.Script); err != nil {
		return nil, err
	}
	masters, err := s.findMasters(ctx)
	if err != nil {
		return nil, err
	}
	perClient := 1
	if s.Cluster {
		perClient = len(s.Addrs)
	}
	routers := make([]router, s.Clients)
	for i := range s.Clients * perClient {
		c, err := s.open(ctx, i, l.Setup, length)
		if err != nil {
			return nil, err
		}
		r := &routers[i/perClient]
		r.conns, r.masters = append(r.conns, c), masters
	}
	for i := 0; i < Subscribers && l.Subscribe != ""; i++ {
		c, err := s.open(ctx, i, l.Subscribe, length)
		if err != nil {
			return nil, err
		}
		subscribers.Go(func() { _, _ = io.Copy(io.Discard, c.r) }) // it ends with the connection
	}
	return routers, nil
}

// open makes the ith connection, and sends its first commands.
func (s Servers) open(ctx context.Context, i int, setup string, length time.Duration) (c connection, _ error) {
	conn, err := s.dial(ctx, s.Addrs[i%len(s.Addrs)])
	if err != nil {
		return c, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(length + runLimit))
	if c = newConnection(conn); setup == "" {
		return c, nil
	}
	var counts Result
	_, err = router{conns: []connection{c}}.exchange(newPipeline(Request{Words: setup, MayMiss: true}.Singly(), ""), &counts)
	if err == nil && counts.Failed > 0 {
		err = Refusal(counts.Error)
	}
	return c, err
}

func (s Servers) dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.TLS != nil {
		return (&tls.Dialer{Config: s.TLS}).DialContext(ctx, "tcp", addr)
	}
	return Dial(ctx, "tcp", addr)
}

func (s Servers) loadScript(ctx context.Context, source string) error {
	if source == "" {
		return nil
	}
	c := PatientClient(s.Addrs[0])
	defer c.Close()
	send := c.ScriptLoad
	if strings.HasPrefix(source, "#!lua name=") {
		send = c.FunctionLoadReplace
	}
	err := send(ctx, source).Err()
	if refused, ok := errors.AsType[redis.Error](err); ok {
		return Refusal(refused.Error())
	}
	return err
}
