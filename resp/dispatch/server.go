package dispatch

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/hotkeys"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/pubsub"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/resp/tracking"
)

// The versions of Redis that clients are told.
const (
	// RedisVersion is the one whose commands this server has.
	RedisVersion = "7.4.7"
	// previousRedisVersion is for clients that refuse the newer fields of some replies.
	previousRedisVersion = "7.0.15"
)

// Server is the state that all connections of a server share, as handlers see it. Its fields are
// set before the first client connects, and its methods may be called from any goroutine.
type Server struct {
	// The rest of the node.
	Backend Backend
	Cluster Cluster
	Feed    ChangeFeed
	Users   UserTable
	Bound   *maxdata.Monitor
	Log     *slog.Logger
	Now     func() time.Time // the wall clock

	// AnnouncesRedis70 is [command.Env.AnnouncesRedis70].
	AnnouncesRedis70 func() bool

	// CountScripts returns how many scripts this node has compiled, and how many functions and libraries there are.
	CountScripts func() (cached, functions, libraries int)

	NotJoined    func() error // says what the node waits for; nil: ring.ErrLoading does
	IsPreloading func() bool  // whether the node still loads its first data; nil: it never does
	HasSettings  func() bool  // whether the node has learnt the cluster's settings; nil: it has

	// Configuration.
	Table           *Table
	CurrentSettings *atomic.Pointer[Settings] // see Settings
	Started         time.Time
	TempFile        func() (output.TempFile, error)
	MaxReply        int                  // bytes of a reply that is put together in memory
	IsStandalone    func() (bool, error) // see [Caller.SeesCluster]

	// Clients.
	Logins   *login.Authenticator
	Clients  session.Registry
	Pause    session.Pause
	Hub      *pubsub.Hub
	Monitors pubsub.Monitors
	Tracker  *tracking.Tracker

	// Statistics and logs.
	Counters stats.Counters
	Traffic  stats.Traffic
	HotKeys  hotkeys.Sampler
	Errors   stats.ErrorCodes
	SlowLog  stats.SlowLog
	Latency  stats.LatencyEvents
	Denials  stats.Denials

	usersApplied atomic.Bool
}

// Settings returns the current settings.
func (s *Server) Settings() *Settings { return s.CurrentSettings.Load() }

// AnnouncedVersion returns the version of Redis that clients are told now. They choose their
// commands by it, so it stays the previous one while the newer commands are refused.
func (s *Server) AnnouncedVersion() string {
	if s.AnnouncesRedis70() {
		return previousRedisVersion
	}
	return RedisVersion
}

// AllOthers returns the names of the other members, in all sites.
func (s *Server) AllOthers() []string { return append(s.Cluster.Others(), s.Cluster.InOtherSites()...) }

// SettingsChanged applies settings that an administrator has changed.
func (s *Server) SettingsChanged() {
	s.Logins.Refresh()
	s.Tracker.Trim()
	s.Feed.Subscribe()
}

// Wants returns what the server needs from the change feed now.
func (s *Server) Wants() wire.Subscription {
	wants := s.Tracker.Wants()
	wants.Events, wants.Filter.Channels = s.Hub.WantedEvents(s.Settings().Events)
	return wants
}

// Stats returns the server's counts.
func (s *Server) Stats() stats.Snapshot {
	all, subscribed := s.Counters.Snapshot(s.Now().UnixMilli()), s.Hub.Sizes()
	all.Channels, all.Patterns, all.ShardChannels = subscribed[output.Channel], subscribed[output.Pattern], subscribed[output.ShardChannel]
	all.Tracking, all.Tracked, all.Items, all.Prefixes = s.Tracker.Sizes()
	all.Denied = s.Denials.Counts()
	return all
}

// CountErrorReply counts an error that a client gets. Only here is a refusal counted once, however often its command was tried.
func (s *Server) CountErrorReply(reply []byte) {
	s.Errors.Add(reply)
	if bytes.HasPrefix(reply, []byte("-NOQUORUM ")) {
		s.Counters.NoQuorum.Add(1)
	}
}

// ResetStats sets all counts to 0, those of single commands too.
func (s *Server) ResetStats() {
	s.Counters.Reset()
	s.Errors.Reset()
	s.Denials.ResetCounts()
	for r := range s.Table.All() {
		r.Meter.Reset()
	}
}

// Known is a command that a server knows, with its documentation, and how clients have used it
// since the start or the last ResetStats.
type Known struct {
	*spec.Info
	stats.Usage
}

// Commands returns all commands of the server. Subcommands follow their container.
func (s *Server) Commands() (all []Known) {
	for r := range s.Table.All() {
		all = append(all, Known{r.Info, r.Meter.Usage()})
	}
	return all
}

// Find returns the command or subcommand that args begin with, nil if there is none.
func (s *Server) Find(args [][]byte) *spec.Info {
	if r := s.Table.Find(args); r != nil {
		return r.Info
	}
	return nil
}
