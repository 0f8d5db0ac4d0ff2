package resp

import (
	"crypto/subtle"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/resp/proto"
)

// Session is the state of a client's connection. Only the connection's goroutine uses it.
type Session struct {
	*client
	profile

	View          View // of its listener
	Authenticated bool
	R, W          int  // set by DQUORUM; 0: the node's own
	Closed        bool // the connection ends, as after QUIT: later commands are not served
	closeLast     bool // closed, but the socket stays open: see HangUpLast

	window int // how many commands may run together; 0: firstOps

	multi    *transaction // since MULTI; nil: none
	watched  []watched
	waiting  *waiting  // for a key, with the rest of its commands behind; nil: it does not wait
	timedOut time.Time // when its last wait has, if its timeout was coalesced

	KnownSlots *SlotTable // the slots that the client is believed to know: see remind; nil: not tracked

	Tracking    bool // it caches keys, and is told of changes (caching.go)
	CachingNext bool // since CLIENT CACHING
	CachingNow  bool // caching, for the present command

	ReplyMode  mute
	Subscribed bool // it has a subscription of any kind
}

// newSession returns the session of a client that has just connected.
func (s *Server) newSession(addr, local string) *Session {
	c := &client{
		ID: s.lastID.Add(1), Addr: addr, LocalAddr: local,
		ConnectedAt: s.opts.Now().UnixMilli(), Gone: make(chan struct{}),
	}
	c.Out = newOutbox(s, c)
	c.LastActive.Store(c.ConnectedAt)
	c.mu.profile.Protocol = proto.RESP2
	return &Session{client: c, profile: profile{Protocol: proto.RESP2}, Authenticated: s.Settings().Password == ""}
}

// batchLimit returns how many commands may run together. There is a limit because the values
// that they read are in memory at the same time.
func (ss *Session) batchLimit() int {
	if ss.window == 0 {
		return firstOps
	}
	return ss.window
}

// adaptBatchLimit decides how many commands may run together next. It expects their replies to be
// as large as those to the last commands, which took size bytes together.
func (ss *Session) adaptBatchLimit(commands, size int) {
	const growth = 4
	fits := maxReadSize / max(size/commands, 1)
	ss.window = min(max(fits, leastOps), growth*ss.batchLimit(), coordinator.MaxCalls)
}

// reset returns the session to its beginning, as RESET does.
func (ss *Session) reset(authed bool) {
	ss.endMulti()
	*ss = Session{
		client: ss.client, View: ss.View, Authenticated: authed,
		profile: profile{Protocol: proto.RESP2, Library: ss.Library, NoEvict: ss.NoEvict, NoTouch: ss.NoTouch},
	}
}

// authenticate checks a user's name and password. There is only one user, "default".
func (s *Server) authenticate(user string, password []byte) bool {
	want := s.Settings().Password
	return user == defaultUser && (want == "" || subtle.ConstantTimeCompare(password, []byte(want)) == 1)
}

const defaultUser = "default"
