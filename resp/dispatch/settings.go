package dispatch

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/output"
)

// Settings are what an administrator may change while the server runs. A Settings value is
// immutable: a change replaces it as a whole.
type Settings struct {
	Password string // requirepass: as this node was last given it, which the cluster may have replaced; "": none
	// Unprotected serves clients from beyond loopback although the default user needs no password.
	Unprotected bool
	AllChannels bool // acl-pubsub-default: new users and selectors get all channels

	MaxClients  int64         // connected at a time
	MaxValue    int           // bytes of an argument; at most 512 MiB
	MaxCommand  int           // bytes of a command; 0: 512 MiB, which is also the most
	IdleTimeout time.Duration // how long a client may be silent; 0: for ever

	WritableReplicas bool // replica-read-only is no: the replica ports take writes
	MinReplicas      int  // min-replicas-to-write: the copies that a write needs besides the first

	SubscriberLimit  output.Limit // of each subscriber's output queue
	NormalLimit      output.Limit // of each other client's
	TotalOutputLimit int64        // bytes of all output queues together

	TrackedKeys   int64         // most keys in the tracking table; 0: no limit
	BusyThreshold time.Duration // after which a script makes others get BUSY; 0: never
	Events        wire.Events   // what notify-keyspace-events says

	Encodings *command.EncodingLimits // nil: Redis's defaults

	CertificateUser bool // a client is logged in as the user that its certificate names
	// MigrateTLS returns a new configuration for a connection of MIGRATE; nil: MIGRATE uses no TLS.
	MigrateTLS func() (*tls.Config, error)

	SlowerThan       time.Duration // the slow log takes commands from this duration on; negative: none
	SlowLogLength    int64         // most entries of the slow log
	DenialLogLength  int64         // most entries of ACL LOG
	LatencyThreshold time.Duration // the latency monitor takes latencies from this one on; 0: none
	Histograms       bool          // keep a histogram of each command's latency
}

// ProtectsFrom reports whether protected mode refuses a client: one from another machine, while
// the default user needs no password. Addresses other than TCP, such as Unix sockets, are local.
func (s *Settings) ProtectsFrom(client net.Addr, users *acl.Users) bool {
	tcp, ok := client.(*net.TCPAddr)
	return !s.Unprotected && ok && !tcp.IP.IsLoopback() && users.Default().NoPassword()
}
