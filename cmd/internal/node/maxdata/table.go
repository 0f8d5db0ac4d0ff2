package maxdata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/mesh"
	"github.com/dynaring/dynaring/cmd/internal/node/register"
	"github.com/dynaring/dynaring/cmd/internal/node/upgrade"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/bound"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

// checkEvery is how often a refused seed is tried again, and the file is compared with the cluster.
const checkEvery = time.Second

// Options configure a [Table].
type Options struct {
	Joining bool // the data directory is new, or a stale copy
	// OnChange is called with the settings in force, at first and whenever they change. It must not
	// call the table.
	OnChange func(*bound.Settings)

	Store  *storage.Store
	Mesh   *mesh.Mesh
	Gate   *upgrade.Gate
	Logger *slog.Logger
}

// Table is this node's copy of the cluster's settings.
type Table struct {
	// Register has to be run, to serve its requests, and to pull from each new peer.
	Register *register.Register

	opt Options

	mu       sync.Mutex
	file     bound.Parameters // of this node's file and flags
	cluster  bound.Parameters // of the register; all of them once max-data has been set
	revision uint64           // of the register
	own      bound.Parameters // that the cluster could not take; they hold until the register changes
	inForce  *bound.Settings
	unseeded bool // the cluster has refused the file's max-data
}

// Open loads the settings that this node last knew.
func Open(o Options) (t *Table, err error) {
	t = &Table{opt: o}
	t.Register, err = register.Open(register.Options{
		Name: "bound", Kind: wire.KindBoundSettings, Since: wire.VersionBound, Joining: o.Joining,
		OnChange: t.refresh, Replacement: func() []byte { return encode(bound.Parameters{}) },
		OlderMayJoin: isUnbounded, // a policy alone, which applications set, must not prevent a rollback
		Store:        o.Store, Mesh: o.Mesh, Gate: o.Gate, Logger: o.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("max-data in the data directory: %w", err)
	}
	return t, nil
}

func encode(p bound.Parameters) []byte {
	data, _ := json.Marshal(p) // strings never fail
	return data
}

func decode(data []byte) (p bound.Parameters, err error) {
	if len(data) > 0 {
		err = json.Unmarshal(data, &p)
	}
	if err == nil {
		_, err = p.Settings()
	}
	return p, err
}

// merge returns the parameters of all layers. A later layer wins.
func merge(layers ...bound.Parameters) bound.Parameters {
	all := bound.Parameters{}
	for _, p := range layers {
		maps.Copy(all, p)
	}
	return all
}

// hasBound reports whether the parameters have a max-data other than 0.
func hasBound(p bound.Parameters) bool {
	value, set := p[bound.MaxDataName]
	return set && value != "0"
}

// isUnbounded reports whether the register's data have no max-data.
func isUnbounded(data []byte) bool {
	p, err := decode(data)
	return err == nil && !hasBound(p)
}

// SetFile adds parameters of this node's file and flags, and puts the settings in force.
func (t *Table) SetFile(file bound.Parameters) {
	t.mu.Lock()
	t.file = merge(t.file, file)
	t.mu.Unlock()
	t.refresh()
}

// Parameters returns what CONFIG GET shows: the settings in force, or the max-data that this node
// is about to seed.
func (t *Table) Parameters() bound.Parameters {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.needsSeed() && !t.unseeded {
		return merge(t.inForce.Parameters(), t.file)
	}
	return t.inForce.Parameters()
}

// needsSeed reports whether the file has a max-data, and the cluster has never had one. mu is held.
func (t *Table) needsSeed() bool {
	_, set := t.cluster[bound.MaxDataName]
	return !set && hasBound(merge(t.file, t.own))
}

// refresh puts the register's value in force.
func (t *Table) refresh() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if v := t.Register.Copy(); !v.Uninformed && v.Revision != t.revision {
		if cluster, err := decode(v.Data); err != nil {
			t.opt.Logger.Error("cannot read the cluster's max-data: keeping the previous settings", "err", err)
		} else {
			t.cluster, t.revision, t.own = cluster, v.Revision, nil
		}
	}
	all := merge(t.file, t.cluster, t.own)
	if !hasBound(t.cluster) {
		delete(all, bound.MaxDataName)
	}
	next, _ := all.Settings() // each layer has been checked
	if t.inForce == nil || *next != *t.inForce {
		if next.MaxData > 0 || t.inForce != nil && t.inForce.MaxData > 0 {
			t.opt.Logger.Info("the cluster's bound on data is in force",
				bound.MaxDataName, next.MaxData, bound.PolicyName, next.Policy.String(), bound.DatabasesName, next.Databases.String())
		}
		t.inForce = next
		t.opt.OnChange(next)
	}
}

// Set changes settings for the whole cluster. If that is not possible and there is no max-data, it
// changes them for this node. Its error is a [command.Fault].
func (t *Table) Set(ctx context.Context, changes bound.Parameters) error {
	t.mu.Lock()
	file, own := t.file, t.own
	t.mu.Unlock()
	err := t.changeRegister(ctx, func(cluster bound.Parameters) (bound.Parameters, error) {
		if hasBound(changes) && !hasBound(cluster) {
			return merge(bound.Defaults().Parameters(), file, cluster, own, changes), nil
		}
		return merge(cluster, changes), nil
	})
	t.mu.Lock()
	if unbounded := !hasBound(t.cluster) && !hasBound(changes); unbounded && err != nil {
		t.opt.Logger.Info("CONFIG SET has changed a setting for eviction on this node alone", "because", err)
		t.own, err = merge(t.own, changes), nil
	} else if err == nil {
		t.own = nil
	}
	t.mu.Unlock()
	t.refresh()
	return explain(err)
}

// changeRegister is [register.Register.Change] for parameters.
func (t *Table) changeRegister(ctx context.Context, change func(bound.Parameters) (bound.Parameters, error)) error {
	defer t.refresh() // another goroutine may have learnt the value, and not put it in force yet
	return t.Register.Change(ctx, func(data []byte) ([]byte, error) {
		cluster, err := decode(data)
		if err == nil {
			cluster, err = change(cluster)
		}
		return encode(cluster), err
	})
}

// explain turns an error of the register into a reply.
func explain(err error) error {
	var older *register.OlderMembersError
	var inDoubt *register.InDoubtError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &inDoubt):
		return command.Fault(fmt.Sprintf("UNCERTAIN the change to the cluster's settings may yet take effect: %v. Repeat it to be sure", err))
	case errors.As(err, &older):
		return command.Fault(fmt.Sprintf("ERR max-data is refused until all nodes of the cluster run this release: upgrade the others first (%s)",
			strings.Join(older.Names, ", ")))
	case errors.Is(err, register.ErrNotMember):
		return command.Fault(fmt.Sprintf("ERR max-data belongs to the cluster, and %v", err))
	}
	return command.Fault(fmt.Sprintf("NOQUORUM the cluster's settings were not changed: %v", err))
}

// errSeeded ends a seed that comes too late.
var errSeeded = errors.New("max-data has been set before")

// seed makes the file's settings the cluster's, unless the cluster has ever had a max-data.
func (t *Table) seed(ctx context.Context) error {
	t.mu.Lock()
	needed, file := t.needsSeed(), merge(t.file, t.own)
	t.mu.Unlock()
	if !needed {
		return nil
	}
	err := t.changeRegister(ctx, func(cluster bound.Parameters) (bound.Parameters, error) {
		if _, set := cluster[bound.MaxDataName]; set {
			return nil, errSeeded
		}
		return merge(bound.Defaults().Parameters(), cluster, file), nil
	})
	if errors.Is(err, errSeeded) {
		return nil
	}
	t.mu.Lock()
	t.unseeded = err != nil
	t.mu.Unlock()
	return explain(err)
}

// Run seeds the cluster's settings from the file, and warns while the file differs from them, until
// ctx ends. The node must be a member.
func (t *Table) Run(ctx context.Context) error {
	var refusal, differences string // the last ones that were logged
	for {
		if err := t.seed(ctx); err != nil && ctx.Err() == nil && err.Error() != refusal {
			refusal = err.Error()
			t.opt.Logger.Warn("max-data of the file or flag has no effect until the cluster takes it", "err", err)
		}
		if now := t.describeDifferences(); now != differences {
			if differences = now; now != "" {
				t.opt.Logger.Warn("the cluster's settings differ from this node's file or flags, and the cluster wins: "+
					"change them by CONFIG SET, or correct the file", "settings", now)
			}
		}
		select {
		case <-time.After(checkEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

// describeDifferences lists the parameters of the file to which the cluster gives another value.
func (t *Table) describeDifferences() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []string
	for _, name := range bound.ParameterNames {
		if mine, theirs := t.file[name], t.cluster[name]; mine != "" && theirs != "" && mine != theirs {
			all = append(all, fmt.Sprintf("%s is %s, not %s", name, theirs, mine))
		}
	}
	return strings.Join(all, "; ")
}
