package resp

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"net"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/coordinator/eviction/access"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/plan"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/resp/acl/aclcmd"
	"github.com/dynaring/dynaring/resp/delegate"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/output"
)

// Defaults of Options.
const (
	DefaultMaxKey    = 64 << 10
	DefaultDrain     = 5 * time.Second
	DefaultDatabases = 16
)

// MaxDatabases is the upper limit of Options.Databases.
const MaxDatabases = 256

// Options configure a Server.
type Options struct {
	Backend dispatch.Backend // required
	Cluster dispatch.Cluster // required

	Feed dispatch.ChangeFeed // required

	// DatabaseLocks are the locks of flushes; nil: those of this server alone, in memory.
	DatabaseLocks *dblock.Table

	// Delegate takes the transactions of the clients while this node is ejected, and the scripts of hot slots.
	Delegate delegate.Client

	// NotJoined returns the error for clients while the node is not a member; nil: ring.ErrLoading.
	NotJoined func() error
	// IsPreloading reports whether the node still loads its first data. It may block for a moment. Once false, it stays so.
	// nil: there is none.
	IsPreloading func() bool
	// HasSettings reports whether the node has learnt the cluster's settings. Once true, it stays so. nil: it has.
	HasSettings func() bool

	// Users is the cluster's table of users; nil: a table of this server alone, in memory.
	Users dispatch.UserTable
	// PendingPassword returns the node's requirepass while Users have yet to get it, and else "". nil:
	// they never get it, and it is that of Settings.
	PendingPassword func() string
	// ACLFile is what ACL LOAD and ACL SAVE use; nil: there is none.
	ACLFile aclcmd.File

	// Bound admits the commands that grow data; nil: there is no max-data.
	Bound *maxdata.Monitor

	// Commands are added to the built-in ones. Package admin supplies them.
	Commands []dispatch.Command

	// Renames rename or disable commands, in this order.
	Renames []dispatch.Rename

	// Settings may be replaced at any time. Required.
	Settings *atomic.Pointer[dispatch.Settings]

	// MaxClients caps Settings.MaxClients at what the process's limit of open files allows; 0:
	// no cap.
	MaxClients int

	// ScriptMemory is how many bytes a script may hold; 0: lua.DefaultMemory.
	ScriptMemory int
	// RequestMemory bounds what one command or transaction may take.
	RequestMemory budget.Limit

	MaxKey    int           // bytes of a key; 0: DefaultMaxKey
	Drain     time.Duration // how long a stopping server waits for clients; 0: DefaultDrain
	Databases int           // of the plain view, at most MaxDatabases; 0: DefaultDatabases
	Redis70   func() bool   // whether to announce Redis 7.0, and leave the later fields out of replies; nil: never

	// IsStandalone reports whether the plain view says that there is no cluster: see [dispatch.Caller.SeesCluster]. It
	// fails while the node does not know. nil: there is one.
	IsStandalone func() (bool, error)

	// PipelineOrder is what a pipeline promises about commands on different slots. On the cluster view, Strict is DataFirst.
	PipelineOrder plan.Order

	// OnDisk: an acknowledged write is on the disk of this node. AllOnDisk: it is on the
	// disk of every node that acknowledged it.
	OnDisk, AllOnDisk bool

	// Access tracks the use of keys for eviction; nil: nothing does.
	Access *access.Tracker
	Strict *strict.Keys // nil: no key is strict

	// KeyRate returns how often a key is used in the cluster, per second; nil: that is not known.
	KeyRate func(ctx context.Context, db uint8, key []byte) (float64, error)

	// Dial connects to another server, for MIGRATE; nil: nothing can be reached.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// TempFile creates scratch space for a large reply or a long command; nil: these wait in memory.
	TempFile func() (output.TempFile, error)

	// ConfirmedTime is [command.Env.ConfirmedTime].
	ConfirmedTime func() time.Time

	Now    func() time.Time // the wall clock; nil: time.Now
	Logger *slog.Logger     // nil: discard
	Panics *panics.Guard    // recovers panics of connections; nil: they end the process
}

// check sets defaults, and returns an error if the options are invalid.
func (o *Options) check() error {
	if o.Backend == nil || o.Cluster == nil || o.Feed == nil || o.Settings == nil {
		return errors.New("resp: Backend, Cluster, Feed and Settings are needed")
	}
	o.MaxKey = cmp.Or(o.MaxKey, DefaultMaxKey)
	o.ScriptMemory = cmp.Or(o.ScriptMemory, lua.DefaultMemory)
	o.MaxClients = cmp.Or(o.MaxClients, math.MaxInt)
	o.Drain = cmp.Or(o.Drain, DefaultDrain)
	o.Databases = cmp.Or(o.Databases, DefaultDatabases)
	if o.MaxKey < 0 || o.Drain < 0 || o.Databases < 0 || o.Databases > MaxDatabases {
		return errors.New("resp: MaxKey, Drain and Databases must be positive, and Databases at most 256")
	}
	if o.Dial == nil {
		o.Dial = func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	}
	if o.TempFile == nil {
		o.TempFile = func() (output.TempFile, error) { return nil, errors.ErrUnsupported }
	}
	if o.DatabaseLocks == nil {
		o.DatabaseLocks = dblock.New(dblock.Options{})
	}
	if o.Bound == nil {
		o.Bound = maxdata.NewMonitor()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}
