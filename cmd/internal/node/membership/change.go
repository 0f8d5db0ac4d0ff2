package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
)

// Options configure a [Manager].
type Options struct {
	Mesh        *mesh.Mesh
	Coordinator *coordinator.Coordinator
	Disk        Disk
	Actor       uint64        // of this node's data directory
	Join        []string      // the addresses of --join
	W           int           // the write quorum
	Timeout     time.Duration // of one request
	// Statuses asks the members of a ring for their status.
	Statuses func(context.Context, *ring.Ring) map[string]status.Record
}

// Manager carries out membership operations on one node.
type Manager struct{ opt Options }

// New returns a Manager.
func New(o Options) *Manager { return &Manager{opt: o} }

// initTimeout bounds how long a client waits for a cluster to be founded.
const initTimeout = 12 * time.Second

// firstMembersTimeout is how much of that it waits for the other first members, which learn of the cluster
// when they next ask their seeds.
const firstMembersTimeout = 5 * time.Second

// Init founds the cluster, unless it exists already, and returns a description of it.
func (m *Manager) Init(ctx context.Context) (any, error) {
	there := m.opt.Mesh.View().Ring != nil
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	if err := m.opt.Mesh.Gossip.Init(ctx); errors.Is(err, gossip.ErrNotRunning) {
		return nil, m.opt.Mesh.LoadingError()
	} else if err != nil {
		return nil, dispatch.Refusal{Err: err}
	}
	v := m.opt.Mesh.View()
	names := strings.Join(v.Ring.Names(), ", ")
	if there || !m.opt.Mesh.Gossip.HasFounded() {
		return fmt.Sprintf("the cluster %016x is there: %s", v.History.Cluster(), names), nil
	}
	m.opt.Mesh.AwaitPeers(ctx, firstMembersTimeout) // until then, requests find no quorum
	more := ""
	if len(m.opt.Join) > len(v.Ring.Members()) {
		more = "; any other nodes join by themselves"
	}
	return fmt.Sprintf("the cluster %016x is created by %s, with %s%s", v.History.Cluster(), names, v.Ring.Config().Flags(), more), nil
}

// Change carries out an operator's membership change.
func (m *Manager) Change(ctx context.Context, change gossip.Change) error {
	if m.opt.Mesh.View().Ring == nil {
		return ring.ErrLoading
	}
	change = m.completeChange(change)
	if change.Kind == ring.Stay {
		return Refusal(m.cancelLeave(ctx, change))
	}
	if !change.Force && change.To != change.Name {
		f, err := m.forecast(ctx, []gossip.Change{change})
		if err != nil {
			return err
		}
		if err := f.checkDisks(); err != nil {
			return err
		}
		change.Bytes = uint64(f.disks[change.To].then) // only the successor knows its disk
	}
	err := m.opt.Mesh.Gossip.Change(change)
	if err == nil && change.Kind == ring.Leave {
		err = m.checkLeave(ctx, change.Name)
	}
	if err == nil && change.Kind == ring.Replace && change.To == change.Name {
		err = m.checkCancel(ctx, change.Name)
	}
	return Refusal(err)
}

// completeChange adds what the operator does not say. A Set during a transfer may be meant to take the
// last one back, so it rewinds.
func (m *Manager) completeChange(change gossip.Change) gossip.Change {
	change.W = m.opt.W
	change.Rewind = change.Kind == ring.Set && m.opt.Mesh.View().Ring.Changing()
	return change
}

// checkLeave fails with a *gossip.RefusedError if a leave was overruled by a concurrent change
// made through another member. To find out, it first pulls the members' histories. Any change
// that a member accepts after it has answered is later than this leave, and yields to it.
func (m *Manager) checkLeave(ctx context.Context, name string) error {
	if err := m.pullHistories(ctx); err != nil {
		return err
	}
	if member, ok := m.opt.Mesh.View().Ring.Member(name); !ok || member.Leaving {
		return nil
	}
	return &gossip.RefusedError{Reason: name + " stays: another member was asked to leave, or was removed, at the same moment, and too few would be left without both: add a node first, or use --force"}
}

// checkCancel fails with a *gossip.RefusedError if a member was replaced although its replacement
// was cancelled: the new node may have joined at the same moment.
func (m *Manager) checkCancel(ctx context.Context, name string) error {
	if err := m.pullHistories(ctx); err != nil {
		return err
	}
	if member, ok := m.opt.Mesh.View().Ring.Member(name); ok && !member.Leaving {
		return nil
	}
	return &gossip.RefusedError{Reason: name + " has been replaced already: the new node has just joined"}
}

// Refusal wraps a refused change so that the client is told the reason.
func Refusal(err error) error {
	if refused := (*gossip.RefusedError)(nil); errors.As(err, &refused) {
		return dispatch.Refusal{Err: refused}
	}
	return err
}
