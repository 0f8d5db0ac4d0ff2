package dispatch

import (
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/output"
)

// Settings are what an administrator may change while the server runs. They are never changed:
// new Settings replace them as a whole.
type Settings struct {
	Password string // of the one user, "default"; "": none
	// Unprotected serves clients from beyond loopback although there is no password.
	Unprotected bool

	MaxClients  int64         // connected at a time
	MaxValue    int           // bytes of an argument; at most 512 MiB
	IdleTimeout time.Duration // how long a client may be silent; 0: for ever

	SubscriberLimit  output.Limit // of each subscriber
	NormalLimit      output.Limit // of each other client
	TotalOutputLimit int64        // bytes that may wait for all clients together, who do not read them

	TrackedKeys   int64         // most keys that clients may cache; 0: no limit
	BusyThreshold time.Duration // a script is busy from then on: see running.go; 0: nobody is told
	Events        wire.Events   // what notify-keyspace-events says
	MigrateTLS    *TLSFiles     // nil: MIGRATE uses no TLS

	SlowerThan       time.Duration // the slow log takes commands from this duration on; negative: none
	SlowLogLength    int64         // most entries of the slow log
	DenialLogLength  int64         // most entries of the log of failed authentications
	LatencyThreshold time.Duration // the latency monitor takes latencies from this one on; 0: none
	Histograms       bool          // keep a histogram of each command's latency
}

// TLSFiles are the PEM files with which MIGRATE talks TLS.
type TLSFiles struct {
	CA        string // authorities that may vouch for the other server; "": those of the system
	Cert, Key string // what this node shows; "": nothing
}
