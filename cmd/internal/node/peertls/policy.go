package peertls

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// reportEvery is how often the plain peers are listed during a transition. The list is logged
	// when it has changed, and otherwise every remindEvery.
	reportEvery = 2 * time.Second
	remindEvery = time.Hour
)

// Peers are the node's connections to other nodes.
type Peers interface {
	Stats() []peer.Stats
	ProbeTLS(context.Context, peer.TLS) error
}

// Policy is a node's current settings.
type Policy struct {
	node    string // the node's name
	peers   Peers
	log     *slog.Logger
	now     atomic.Pointer[settings]
	changed chan struct{} // capacity 1: now was replaced
}

type settings struct {
	certs      *certs.Reloader // nil: no TLS
	transition bool
}

func (s *settings) tls() peer.TLS {
	if s.certs == nil {
		return peer.TLS{}
	}
	return peer.TLS{Config: s.certs.TLSConfig(), AllowPlain: s.transition}
}

// New loads the certificates in files, if it names any.
func New(node string, files certs.Files, transition bool, peers Peers, log *slog.Logger) (*Policy, error) {
	loaded, err := certs.New(node, files, log)
	if err != nil {
		return nil, err
	}
	p := &Policy{node: node, peers: peers, log: log, changed: make(chan struct{}, 1)}
	p.now.Store(&settings{loaded, transition})
	return p, nil
}

// SetNodeName sets the name used in warnings, if New did not know it. Call it before Run.
func (p *Policy) SetNodeName(node string) {
	p.node = node
	p.now.Load().certs.SetNodeName(node)
}

// TLS returns the settings for the next connection.
func (p *Policy) TLS() peer.TLS { return p.now.Load().tls() }

// Certs returns the current certificates; nil without TLS.
func (p *Policy) Certs() *certs.Reloader { return p.now.Load().certs }

// Reload reads the certificates again, and switches TLS and the transition on or off, unless the
// node would lose a peer by that. It must not be called concurrently with itself.
func (p *Policy) Reload(ctx context.Context, files certs.Files, transition bool) (err error) {
	now := p.now.Load()
	next := &settings{now.certs, transition}
	if now.certs != nil && files.Cert != "" {
		err = now.certs.Reload(files)
	} else {
		next.certs, err = certs.New(p.node, files, p.log)
	}
	if err != nil || *next == *now {
		return err
	}
	if next.certs != now.certs || next.tls().Required() { // merely allowing plain text loses nobody
		if err := p.peers.ProbeTLS(ctx, next.tls()); err != nil {
			return fmt.Errorf("TLS between nodes stays as it was, or %w. docs/operate/tls.md has the steps", err)
		}
	}
	p.now.Store(next)
	wakeup.Signal(p.changed)
	p.log.Info("the settings of TLS between nodes have changed", "tls", next.certs != nil, "peer-tls-transition", transition)
	return nil
}

// Status is what a node reports about TLS between nodes.
type Status struct {
	Enabled    bool     // the node has certificates
	Transition bool     // --peer-tls-transition is set
	Plain      []string // the peers with a plain connection in either direction, sorted
	Warning    string   // what to do about a certificate that expires or is refused; "": nothing
}

// Status returns the current state.
func (p *Policy) Status() Status {
	now := p.now.Load()
	s := Status{Enabled: now.certs != nil, Transition: now.transition, Warning: now.certs.Warning()}
	for _, conn := range p.peers.Stats() { // sorted by name
		if conn.Plain {
			s.Plain = append(s.Plain, conn.Name)
		}
		if s.Enabled && s.Warning == "" {
			s.Warning = conn.UpgradeError
		}
	}
	s.Plain = slices.Compact(s.Plain)
	return s
}

// Run watches the certificate files, and logs the state of a transition, until ctx ends.
func (p *Policy) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := p.runUntilChanged(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (p *Policy) runUntilChanged(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	now := p.now.Load()
	if now.certs != nil {
		group.Go(func() error { return now.certs.Run(ctx) })
	}
	if now.transition {
		group.Go(func() error { return p.reportTransition(ctx) })
	}
	select {
	case <-p.changed:
	case <-ctx.Done():
	}
	cancel()
	return group.Wait()
}

// reportTransition logs the plain peers, so that nobody forgets to end the transition.
func (p *Policy) reportTransition(ctx context.Context) error {
	tick := time.NewTicker(reportEvery)
	defer tick.Stop()
	var reported []string
	var reportedAt time.Time
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		plain := p.Status().Plain
		if slices.Equal(plain, reported) && time.Since(reportedAt) < remindEvery {
			continue
		}
		reported, reportedAt = plain, time.Now()
		if len(plain) > 0 {
			p.log.Warn("--peer-tls-transition is on, and some peers are connected without TLS", "plain", strings.Join(plain, ","))
		} else {
			p.log.Warn("--peer-tls-transition is on, but no peer is connected without TLS: remove it once all nodes have certificates")
		}
	}
}
