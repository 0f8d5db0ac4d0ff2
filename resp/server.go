package resp

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	trk "github.com/dynaring/dynaring/resp/tracking"
)

// Server serves Redis clients. Its methods may be called from any goroutine.
type Server struct {
	opts        Options
	Log         *slog.Logger
	Table       *table
	env         *command.Env // of the plain view, and of commands that other nodes pass on
	clusterEnv  *command.Env // of the cluster view
	cursors     cursors
	Started     time.Time
	lastID      atomic.Int64 // of clients
	Clients     clients
	lastSockets staying
	Hub         hub
	Monitors    monitors
	Pause       pause
	tracked     trk.Table    // what clients cache
	tracking    atomic.Int64 // clients that do
	byBase      uint64       // see by
	scripts     *scripts

	// What went wrong or took long, for administrators.
	SlowLog SlowLog
	Latency LatencyEvents
	Denials Denials

	stats       stats
	errors      errorCodes
	MaxReply    int         // the constant MaxReply, but smaller in tests
	redirecting atomic.Bool // see Part

	batches sync.Pool // not global, because a synctest bubble must share nothing with other tests
}

// New returns a server, or an error if its options are wrong. The server serves
// clients while Serve runs.
func New(o Options) (*Server, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	s := &Server{byBase: rand.Uint64(), opts: o, Log: o.Logger, Started: o.Now(), MaxReply: maxReply}
	onKeys, err := command.NewTable()
	if err != nil {
		return nil, err
	}
	if s.Table, err = newTable(
		connectionCommands(), serverCommands(), rowsOf(o.Commands),
		keyspaceCommands(), keyCommands(onKeys), slotCommands(), pubsubCommands(), transactionCommands(), scriptCommands(), functionCommands(),
	); err != nil {
		return nil, err
	}
	s.env = &command.Env{
		Commands: onKeys, Now: o.Now, Log: o.Logger, LocalCell: o.Cluster.Local, MaxKey: o.MaxKey,
		MaxValue:  func() int { return s.Settings().MaxValue },
		Owners:    func() int { n, _, _ := o.Cluster.Quorum(); return n },
		ActorName: o.Cluster.ActorName, Seen: o.Cluster.Seen, Events: o.News.Events, Missed: s.keyMissed, Databases: o.Databases,
		Gate: o.Cluster, Take: o.Backend.Take, Side: o.Backend.Side,
	}
	member := *s.env
	member.Cluster = true
	s.clusterEnv = &member
	s.cursors.init()
	s.scripts = newScripts(o.Cluster, o.ScriptMemory)
	return s, nil
}

// Serve serves the clients of a listener until ctx ends, and closes the listener. The
// view says how these clients see the node. When ctx ends, Serve stops accepting, gives
// the connections up to Options.Drain to end cleanly (farewell.go), and returns nil when
// every client's goroutine has ended. It may be called for several listeners.
func (s *Server) Serve(ctx context.Context, ln net.Listener, view View) error {
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	l := newListener(s, ln, view, work)
	shut := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		if view == ClusterView && s.redirecting.Load() {
			l.seeOff()
		}
		l.shut(s.opts.Drain)
		cancel() // commands that are still running have had their time
		close(shut)
	})
	err := l.serve()
	if !stop() {
		<-shut
	}
	return err
}

// Env returns what commands on keys need to know about this server. Commands that other
// nodes forward to this one need it too.
func (s *Server) Env() *command.Env { return s.env }

// getBatch returns an empty batch for a session. It reuses an old one if it can.
func (s *Server) getBatch(ctx context.Context, ss *Session) *batch {
	b, _ := s.batches.Get().(*batch)
	if b == nil {
		b = &batch{s: s, work: coordinator.Pipeline{Quorums: s.opts.Backend}}
	}
	if b.work.Env = s.env; ss.View == ClusterView {
		b.work.Env = s.clusterEnv
	}
	b.Context, b.ss, b.Proto, b.mark = ctx, ss, ss.Protocol, s.opts.Now()
	b.Now = b.mark.UnixMilli()
	b.hooked = b.needsHooks()
	return b
}

// putBatch takes a batch back for reuse. It drops buffers that have grown too large.
func (s *Server) putBatch(b *batch) {
	b.Context, b.ss, b.out, b.Command = nil, nil, nil, nil
	b.failed, b.sent, b.work.Found, b.work.Missed = 0, 0, 0, 0
	b.buf = b.buf[:0]
	if cap(b.buf) > replyKeep {
		b.buf = nil
	}
	if cap(b.steps) > batchKeep {
		return
	}
	s.batches.Put(b)
}
