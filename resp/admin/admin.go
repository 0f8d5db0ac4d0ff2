package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/resp/topology"
)

// Options configure an Admin.
type Options struct {
	Node     Node
	Workload Workload
	Exporter Exporter
	Backups  Backups // nil: there are none
	Version  string  // of dynaring

	// Start has the initial values of CONFIG's parameters, including the immutable ones, such
	// as port and dir. All others have Redis's defaults. Parameters are then applied as if by
	// CONFIG SET.
	Start       map[string]string
	Parameters  []Parameter
	Process     Process
	Protections Protections
	Cluster     ClusterParameters // nil: all parameters are this server's own

	// SetPassword makes a new requirepass the password of the cluster's default user. Clients may see
	// its error. nil: requirepass is this server's own.
	SetPassword func(ctx context.Context, password string) error

	// ReloadTLS gives the TLS ports new settings, and reads their files again. If it fails, the
	// ports go on as before. nil: no port speaks TLS.
	ReloadTLS func(TLSSettings) error
	// DialTLS returns a configuration for MIGRATE, which needs it after tls-cluster yes.
	DialTLS func(TLSSettings) (*tls.Config, error)

	Now    func() time.Time // the wall clock
	Logger *slog.Logger     // nil: discard
}

// Node answers what only the node knows.
type Node interface {
	Operator

	// Info returns what the node adds to INFO.
	Info() []Section
	// Expired returns how many expired keys this node has removed since its start.
	Expired() int64
	// ExpiredFields returns the same for the fields of hashes, in the slots that this node leads.
	ExpiredFields() int64
	// Loading reports whether the node cannot serve its data yet.
	Loading() bool
}

// Process is what clients may ask of the process that the server runs in. Each function,
// and each pointer, may be nil.
type Process struct {
	// Sync makes sure that all earlier writes are on disk.
	Sync func() error
	// Stop begins a clean stop. It returns at once.
	Stop func()
	// Level is the level of the log, which CONFIG SET loglevel changes.
	Level *slog.LevelVar
	// HidesUserData is the value of hide-user-data-from-log, which the log obeys.
	HidesUserData *atomic.Bool
	// Rewrite writes parameters that CONFIG SET has changed to the configuration file
	// of the process; nil: there is no such file.
	Rewrite func([]Parameter) error
	// Executable and ConfigFile are paths; ConfigFile "": none.
	Executable, ConfigFile string
}

// Admin carries out the commands of this package.
type Admin struct {
	opts     Options
	started  time.Time
	runID    string // 40 hex digits, new at every start
	config   *config
	memory   memoryUse
	keyspace [topology.ClusterView + 1][1 + topology.MaxReplicaPorts]keyspaceCount // by view and port

	expiredAtReset struct{ keys, fields atomic.Int64 } // the node's counts at the last CONFIG RESETSTAT
}

// New returns an Admin, or an error if a parameter is wrong.
func New(o Options) (*Admin, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	id := make([]byte, 20)
	rand.Read(id) // never fails
	a := &Admin{opts: o, started: o.Now(), runID: hex.EncodeToString(id)}
	a.memory.read()
	return a, a.configure()
}
