package session

import (
	"log/slog"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/resp/tracking"
)

const errClientName = command.Fault("ERR Client names cannot contain spaces, newlines or special characters.")

// Session is the state of a client's connection. Only the connection's goroutine uses it.
type Session struct {
	*Client
	Profile // after a change, call PublishProfile

	Authenticated bool
	User          *acl.User    // nil until the client has logged in
	Users         *login.Table // that User is up to date with: see CatchUp
	// UnrestrictedIn is a table in which User may do everything. While it is the current one,
	// commands need no check.
	UnrestrictedIn *login.Table

	route.Quorum // as DQUORUM has set it

	Closed     bool // the connection is to end, as after QUIT: later commands are not served
	Subscribed bool // the client has a subscription of any kind
	ReplyMode  ReplyMode

	// KnownSlots is the slot table that the client is believed to have. It is kept only for
	// libraries that need a MOVED to learn that a node is gone; else it is nil.
	KnownSlots *topology.SlotTable
	// SlotsCheckedAt is the time, in Unix ms, up to which the client could learn of changes of the slot
	// table on this connection: by reading the table, or from MOVED.
	SlotsCheckedAt int64
	ReadOnly       bool // it has sent READONLY

	Tracking    bool // CLIENT TRACKING is on
	CachingNext bool // CLIENT CACHING applies to the next command
	CachingNow  bool // CLIENT CACHING applies to the current command

	Sync SyncOptions
}

// SyncOptions are what REPLCONF has said about the client's SYNC.
type SyncOptions struct {
	EndMark       bool // capa eof: the file may end with a mark instead of beginning with its length
	FileOnly      bool // rdb-only: the client is no replica, and wants no writes after the file
	FunctionsOnly bool // rdb-filter-only functions
	RDBVersion    int  // rdb-version, an option of dynaring; 0: the default
	Partial       bool // rdb-partial, likewise: the file may lack slots
}

// ReplyMode says which replies a client does not want, as set by CLIENT REPLY.
type ReplyMode uint8

// The reply modes.
const (
	ReplyOn       ReplyMode = iota
	ReplySkip               // drop the reply to CLIENT REPLY SKIP itself; ReplySkipNext follows
	ReplySkipNext           // drop the next reply
	ReplyOff
)

// New returns the session of a client that has just connected. The caller fills in the client's
// identity; New adds its outbox and its cache.
func New(c *Client, opts *output.Options, log *slog.Logger) *Session {
	c.Gone = make(chan struct{})
	c.Out = output.New(opts, func(waiting int, limit string) {
		log.Warn("a client that reads too slowly was disconnected", "id", c.ID, "addr", c.Addr, "waiting", waiting, "limit", limit)
		opts.Counters.CutOff.Add(1)
		c.Kill()
	})
	c.Cache = tracking.NewClient(c.ID, c.Out)
	c.LastActive.Store(c.ConnectedAt)
	s := &Session{Client: c, Profile: Profile{Protocol: proto.RESP2}}
	s.PublishProfile()
	return s
}

// PublishProfile shows the session's profile to other connections.
func (s *Session) PublishProfile() {
	s.publish(s.Profile)
	s.Out.ExemptFromTotal(s.NoEvict)
}

// SelectDB selects the database of the client's next commands.
func (s *Session) SelectDB(db uint8) {
	s.DB = db
	s.PublishProfile()
}

// SetName names the connection. It refuses a name that is not a [ValidName].
func (s *Session) SetName(name []byte) error {
	if !ValidName(name) {
		return errClientName
	}
	s.Name = string(name)
	s.PublishProfile()
	return nil
}

// Reset returns the session to its initial state, as RESET does, and logs the client out.
func (s *Session) Reset() {
	s.setLogin(login.Login{})
	*s = Session{
		Client:  s.Client,
		Profile: Profile{Protocol: proto.RESP2, Library: s.Library},
	}
}

// ValidName reports whether Redis would accept the name for a connection.
func ValidName(name []byte) bool {
	for _, c := range name {
		if c < '!' || c > '~' {
			return false
		}
	}
	return true
}
