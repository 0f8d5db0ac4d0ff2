package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Identity is who one end of a connection is.
type Identity struct {
	Cluster uint64 // the cluster's id
	Name    string // the node's name, 1 to 255 bytes
	Actor   uint64 // the id of its data directory
	Start   uint64 // identifies this start of the process (package fencing)
}

// Class separates small, urgent messages from large, slow ones, to avoid head-of-line blocking.
// Each class has its own connection.
type Class uint8

const (
	Foreground Class = iota // what a client waits for
	Bulk                    // repairs, transfers, scans
	classes    = iota
)

func (c Class) String() string {
	switch c {
	case Foreground:
		return "foreground"
	case Bulk:
		return "bulk"
	}
	return fmt.Sprintf("class %d", uint8(c))
}

// MaxFrame bounds a message, in bytes. It has room for the largest value and its metadata. It
// is less than "GET " read as a length, so that stray HTTP is refused at once.
const MaxFrame = 516 << 20

// Limits that are not configurable.
const (
	readBuffer       = 128 << 10 // bytes; larger frames are read into a buffer of their own
	idleReadBuffer   = 4 << 10   // until a connection has filled it: most of a large cluster's never do
	writeChunk       = 1 << 20   // bytes handed to one Write
	writeTimeout     = 4 * time.Second
	connectTimeout   = 3 * time.Second // dial and handshake
	drainTimeout     = time.Second     // shutdown waits so long for requests being served
	backoffMin       = 50 * time.Millisecond
	backoffMax       = time.Second
	sweepEvery       = 20 * time.Millisecond // how late a timeout may be noticed
	keepAliveEvery   = 2 * time.Second       // a connection quiet for so long is due for a ping
	deadAfter        = 5 * time.Second       // and may be closed when quiet for so long
	maxWait          = time.Minute           // bound of a call without a deadline
	maxHandshakes    = 256                   // being accepted at once
	refusalInterval  = 10 * time.Second      // the least time between two warnings of refusals
	maxRefusals      = 256                   // refusals remembered, so as not to log them again
	maxDiscard       = 64 << 10              // bytes read from a refused peer, within connectTimeout
	maxInbound       = 1024                  // accepted connections, besides one of each class for each peer
	maxFailureText   = 1024                  // bytes
	maxInFlightLimit = 1 << slotBits
)

// Options of a [Peers]. Each field's comment gives the meaning of its zero value.
type Options struct {
	Self     Identity
	Listener net.Listener // closed when Run returns; nil: nothing is accepted

	// Dial opens a connection to a peer's address; nil: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// OnConnect, if set, is called on every new Foreground connection that this node dialled, with
	// the version to speak and a function that calls the other end. The peer is not Up until
	// the hook has returned nil; an error closes the connection.
	OnConnect func(who Identity, v Version, ask func(kind uint8, body []byte) ([]byte, error)) error

	// Secrets, if not nil, returns the cluster secrets that this node knows now. It proves to
	// others that it knows the first, and accepts a proof of any. None: both ends must have none.
	Secrets func() [][]byte
	// Keys, if not nil, returns what stands in for a secret while there is none: the keys that this node
	// tries to prove, at least one, and those of which it accepts a proof. "" is the key of a node without Keys.
	Keys func() (prove, accept []string)

	// KnownIP returns a peer's IP address from another source than DNS; "" if there is none. It is
	// dialled when the peer's host name has failed. nil: only the host name is dialled.
	KnownIP func(name string) string
	// IsRemote reports whether a peer is in another site. Its calls time out a round trip after their
	// deadlines. nil: no peer is.
	IsRemote func(name string) bool

	// Speaks is the range of protocol versions that this node announces; zero: Oldest to
	// Newest.
	Speaks Range

	// TLS returns the settings for each new connection, dialled or accepted; nil: no TLS. They
	// may change while the node runs: see upgrade.go for the connections that are open then.
	TLS func() TLS

	Clock  *hlc.Clock   // sent in every frame, and advanced by every frame; nil: a new one
	Logger *slog.Logger // nil: discard

	// Patience returns for how long after it was sent a kind of request may be waited for, beyond its
	// deadline. After MaxHiccup the wait ends early if the peer is suspected, or says that its disk hangs.
	// nil: deadlines are final.
	Patience func(kind uint8) time.Duration
	// CheckReply is called when the reply to a request is ready. If it fails, the caller gets the error
	// instead. It must not block. nil: all replies are sent.
	CheckReply func(*Request) error
	// OnEarlyReply takes what a peer has sent with [Request.ReplyEarly]. It must not block, or keep the body. nil: that is dropped.
	OnEarlyReply func(from string, body []byte)
	// Observe is called with each request to or from a peer, before it is sent or served. It must not block,
	// and may be nil.
	Observe func(peer string, kind uint8, body []byte)

	MaxFrame    int // bytes of one message; 0: MaxFrame. The same on every node.
	MaxQueued   int // bytes of small frames waiting to be written to one connection; 0: 64 MiB
	MaxInFlight int // requests without a reply on one connection; 0: 65536

	// MaxPreauth lowers the limit on connections that have not authenticated; 0: maxHandshakes.
	MaxPreauth int
}

// withDefaults fills in the options that are not set.
func (o Options) withDefaults() Options {
	if o.Dial == nil {
		var d net.Dialer
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return d.DialContext(ctx, "tcp", addr)
		}
	}
	if o.TLS == nil {
		o.TLS = func() TLS { return TLS{} }
	}
	if o.Clock == nil {
		o.Clock = hlc.NewClock(nil)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Speaks == (Range{}) {
		o.Speaks = Range{Oldest, Newest}
	}
	if o.MaxFrame == 0 {
		o.MaxFrame = MaxFrame
	}
	if o.MaxQueued == 0 {
		o.MaxQueued = 64 << 20
	}
	if o.MaxInFlight == 0 {
		o.MaxInFlight = 1 << 16
	}
	if o.MaxPreauth == 0 || o.MaxPreauth > maxHandshakes {
		o.MaxPreauth = maxHandshakes
	}
	return o
}

func (o *Options) validate() error {
	switch {
	case o.Self.Name == "" || len(o.Self.Name) > maxName:
		return fmt.Errorf("node name %q must have 1 to %d bytes", o.Self.Name, maxName)
	case o.MaxFrame < 1<<10 || o.MaxFrame > 1<<30:
		return errors.New("peer: MaxFrame must be 1 KiB to 1 GiB")
	case o.MaxQueued < 1<<10:
		return errors.New("peer: MaxQueued must be at least 1 KiB")
	case o.MaxInFlight < 1 || o.MaxInFlight > maxInFlightLimit:
		return fmt.Errorf("peer: MaxInFlight must be 1 to %d", maxInFlightLimit)
	}
	return nil
}
