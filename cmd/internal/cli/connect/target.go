package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// dialTimeout bounds connecting, with the TLS handshake.
const dialTimeout = 4 * time.Second

// DialContext opens the connections to nodes. The simulation replaces it, to run commands on its own network.
var DialContext = new(net.Dialer).DialContext

// Target is a node, and what it takes to connect to it and log in.
type Target struct {
	flags Flags       // Node is not a URL
	tls   *tls.Config // nil: no TLS
	// dialInProcess, if set, opens all connections, whatever their address.
	dialInProcess func(context.Context) (net.Conn, error)
}

// InProcess returns a server in this process, which needs no login.
func InProcess(dial func(context.Context) (net.Conn, error)) Target {
	return Target{flags: Flags{Node: "this node"}, dialInProcess: dial}
}

// Addr returns the node's HOST:PORT, or the path of its Unix socket.
func (t Target) Addr() string { return t.flags.Node }

// String returns Addr, so that formatting a Target never shows its password.
func (t Target) String() string { return t.Addr() }

// UsesTLS reports whether connections are encrypted.
func (t Target) UsesTLS() bool { return t.tls != nil }

// At returns another node that is reached with the same TLS settings and user.
func (t Target) At(addr string) Target {
	t.flags.Node = addr
	return t
}

// WithoutLogin returns the same node for a client that stays anonymous.
func (t Target) WithoutLogin() Target {
	t.flags.User, t.flags.Password = "", ""
	return t
}

// Args returns the flags by which a printed command reaches the node, each after a blank. The
// password is left out.
func (t Target) Args() string {
	if t.Addr() == DefaultNode {
		return t.flags.Options()
	}
	return " -" + cli.AddrFlag + " " + cli.ShellQuote(t.Addr()) + t.flags.Options()
}

// Client returns a client with one connection, which it opens when it is first used. It does not
// retry, and waits for a reply for at most timeout.
func (t Target) Client(timeout time.Duration) *redis.Client {
	return NewClient(t.ClientOptions(timeout))
}

// NewClient returns a client with options that [Target.ClientOptions] has made.
func NewClient(options *redis.Options) *redis.Client {
	redis.SetLogger(discardLogger{})
	client := redis.NewClient(options)
	client.AddHook(refusalHook{})
	return client
}

// ClientOptions returns the options of [Target.Client], for callers that change some.
func (t Target) ClientOptions(timeout time.Duration) *redis.Options {
	return &redis.Options{
		Addr:             t.Addr(),
		Dialer:           t.dial,
		OnConnect:        t.logIn,
		Protocol:         2,
		DisableIdentity:  true,
		MaxRetries:       -1,
		DialerRetries:    1,
		PoolSize:         1,
		PipelinePoolSize: -1, // else pipelines get connections of their own
		DialTimeout:      dialTimeout,
		ReadTimeout:      timeout,
	}
}

func (t Target) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if t.dialInProcess != nil {
		return t.dialInProcess(ctx)
	}
	conn, err := DialContext(ctx, network, addr)
	if err != nil || t.tls == nil {
		return conn, err
	}
	config := t.tls.Clone()
	host, _, _ := net.SplitHostPort(addr)
	config.ServerName = cmp.Or(config.ServerName, host, "localhost")
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, handshakeError{err}
	}
	return secure, nil
}

// logIn sends one AUTH. The client library's own login would try a wrong password twice, and
// would stay the default user if the named user has no password.
func (t Target) logIn(ctx context.Context, conn *redis.Conn) error {
	return t.authenticate(func(args ...any) error { return conn.Do(ctx, args...).Err() })
}

func (t Target) userName() string { return cmp.Or(t.flags.User, "default") }

// discardLogger drops the client library's own log output.
type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}
