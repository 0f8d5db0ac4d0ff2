package clusterconfig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/paxos/register"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// checkEvery is how often a refused proposal is repeated, and the file is compared with the cluster.
const checkEvery = time.Second

// Options configure a [Table].
type Options struct {
	Joining bool // the data directory is new, or a stale copy
	// OnlyMaxmemory says that the file's max-data comes from maxmemory: see [ErrChooseBound].
	OnlyMaxmemory bool
	// MaxmemoryLine is the file's maxmemory, also beside a max-data.
	MaxmemoryLine string
	// OnChange is called with the settings in force, at first and whenever they change. It must not
	// call the table.
	OnChange func(*maxdata.Settings)
	// OnRefresh is called, with no lock held, when the result of Parameters may have changed. The node
	// that has made a change waits for it.
	OnRefresh func()
	// LoginsAreConfirmed reports whether no login is provisional any more. If so, it has reverted
	// what the denied ones have set.
	LoginsAreConfirmed func() bool

	Strict *strict.Keys // gets the cluster's strict-prefixes
	Gate   command.Gate
	// CheckHomes returns an error if several sites may write some database.
	CheckHomes func() error
	// AwaitMembers is [Barrier.Await].
	AwaitMembers func(ctx context.Context, isChanged bool) error
	// OnStrictRefusal is told again and again whether the cluster refuses the file's strict-prefixes.
	OnStrictRefusal func(isRefused bool)

	Store  *storage.Store
	Mesh   *mesh.Mesh
	Logger *slog.Logger
}

// Table is this node's copy of the cluster's settings.
type Table struct {
	// Register has to be run, to serve its requests, and to pull from each new peer.
	Register *register.Register

	opt     Options
	redis70 atomic.Bool   // see AnnouncesRedis70
	learnt  chan struct{} // see Learnt; it is closed under mu

	hasOldDirectory bool               // at the start: see maxmemory.go
	lastFile        maxdata.Parameters // see edits.go; only the start and Run use it
	strictLine      strictLine

	mu       sync.Mutex
	file     maxdata.Parameters // of this node's file and flags
	cluster  maxdata.Parameters // of the register; all of them once max-data has been set
	revision uint64             // of the register
	own      maxdata.Parameters // that the cluster has yet to take; none for eviction while there is a bound
	inForce  *maxdata.Settings
	unseeded bool // the cluster has refused the file's max-data

	redisVersion string // in force
}

// Open loads the settings that this node last knew.
func Open(o Options) (t *Table, err error) {
	t = &Table{opt: o, learnt: make(chan struct{})}
	t.Register, err = register.Open(register.Options{
		Name: "bound", Kind: peer.KindBoundSettings, Joining: o.Joining,
		OnChange: t.refresh, Replacement: func() []byte { return encode(maxdata.Parameters{}) },
		Store: o.Store, Mesh: o.Mesh, Logger: o.Logger,
	})
	if err == nil {
		t.lastFile, err = t.loadRow(lastFileKey)
	}
	if err == nil {
		t.strictLine.last, err = t.loadRow(lastStrictLineKey)
	}
	if err != nil {
		return nil, fmt.Errorf("the cluster's settings in the data directory: %w", err)
	}
	return t, t.checkOldDirectory()
}

func encode(p maxdata.Parameters) []byte {
	data, _ := json.Marshal(p) // strings never fail
	return data
}

func decode(data []byte) (p maxdata.Parameters, err error) {
	if len(data) > 0 {
		err = json.Unmarshal(data, &p)
	}
	if err == nil {
		_, err = p.Settings()
	}
	if err == nil {
		_, err = strict.Parse(p[strict.ParameterName])
	}
	return p, err
}

// merge returns the parameters of all layers. A later layer wins.
func merge(layers ...maxdata.Parameters) maxdata.Parameters {
	all := maxdata.Parameters{}
	for _, p := range layers {
		maps.Copy(all, p)
	}
	return all
}

// hasBound reports whether the parameters have a max-data other than 0.
func hasBound(p maxdata.Parameters) bool {
	value, set := p[maxdata.MaxDataName]
	return set && value != "0"
}

// SetFile adds parameters of this node's file and flags, and puts the settings in force.
func (t *Table) SetFile(file maxdata.Parameters) {
	t.mu.Lock()
	t.file = merge(t.file, file)
	t.mu.Unlock()
	t.refresh()
}

// Parameters returns what CONFIG GET shows: the settings in force, or the max-data that this node
// is about to seed.
func (t *Table) Parameters() maxdata.Parameters {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.inForce.Parameters()
	if t.needsSeed() && !t.unseeded {
		all = merge(all, t.file)
	}
	all[admin.RedisVersionName] = t.redisVersion
	all[strict.ParameterName] = t.opt.Strict.Prefixes().String()
	layered := merge(t.file, t.cluster, t.own)
	for _, name := range admin.NodeDefaultNames {
		all[name] = layered[name]
	}
	return all
}

// needsSeed reports whether the file has a max-data, and the cluster has never had one. mu is held.
func (t *Table) needsSeed() bool {
	_, set := t.cluster[maxdata.MaxDataName]
	return !set && hasBound(t.file)
}

// refresh puts the register's value in force.
func (t *Table) refresh() {
	defer t.opt.OnRefresh()
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.Register.Copy()
	t.refreshRedisVersion(v.Data)
	t.refreshStrictPrefixes(v)
	if !v.Uninformed && v.Revision != t.revision {
		if cluster, err := decode(v.Data); err != nil {
			t.opt.Logger.Error("cannot read the cluster's max-data: keeping the previous settings", "err", err)
		} else {
			t.dropOverruled(cluster)
			t.cluster, t.revision = cluster, v.Revision
		}
	}
	all := merge(t.file, t.cluster, t.own)
	if !hasBound(t.cluster) {
		delete(all, maxdata.MaxDataName)
	}
	next, _ := all.Settings() // each layer has been checked
	if t.inForce == nil || *next != *t.inForce {
		if next.MaxData > 0 {
			t.opt.Logger.Info("the cluster's max-data limit is in effect",
				maxdata.MaxDataName, next.MaxData, maxdata.PolicyName, next.Policy.String(), maxdata.DatabasesName, next.Databases.String())
		} else if t.inForce != nil && t.inForce.MaxData > 0 {
			t.opt.Logger.Info("the cluster's max-data limit is removed")
		}
		t.inForce = next
		t.opt.OnChange(next)
	}
}

// dropOverruled forgets this node's own values of the parameters that the register's next value
// changes, and all for eviction if that has a bound. mu is held.
func (t *Table) dropOverruled(next maxdata.Parameters) {
	maps.DeleteFunc(t.own, func(name, value string) bool {
		overruled := overrules(t.cluster, next, name)
		if overruled && next[name] != value {
			t.opt.Logger.Info("the cluster's setting replaces this node's local value", name, next[name])
		}
		return overruled
	})
}

// overrules reports whether a change of the register comes after a node's own value of a parameter.
func overrules(before, after maxdata.Parameters, name string) bool {
	return isFixedByBound(after, name) || after[name] != before[name]
}

// isFixedByBound reports whether a parameter decides what is evicted, so that no node may have its own value.
func isFixedByBound(cluster maxdata.Parameters, name string) bool {
	return hasBound(cluster) && !slices.Contains(admin.NodeDefaultNames, name)
}

// selectSeed returns the parameters of a file that become the cluster's with its first max-data.
func selectSeed(file maxdata.Parameters) maxdata.Parameters {
	file = maps.Clone(file)
	delete(file, strict.ParameterName) // see strict_line.go
	maps.DeleteFunc(file, func(name, _ string) bool { return slices.Contains(admin.NodeDefaultNames, name) })
	return file
}

// Set changes settings for the whole cluster. If that is not possible, it tries to change them for
// this node, which then keeps proposing them. Its error is a [command.Fault].
func (t *Table) Set(ctx context.Context, changes maxdata.Parameters) error {
	if t.hasEvents(changes) {
		return nil
	}
	file, _, own := t.layers()
	prefixes, setsPrefixes := changes[strict.ParameterName]
	changesPrefixes := false
	err := t.changeRegister(ctx, func(cluster maxdata.Parameters) (maxdata.Parameters, error) {
		if err := t.checkStrictChange(changes); err != nil {
			return nil, err
		}
		changesPrefixes = changesPrefixes || cluster[strict.ParameterName] != prefixes // a retry may find its own value
		t.forgetOwn(changes)                                                           // now, so that no proposal of an older value can follow this change
		if hasBound(changes) && !hasBound(cluster) {
			return merge(maxdata.Defaults().Parameters(), selectSeed(file), cluster, own, changes), nil
		}
		return merge(cluster, changes), nil
	})
	if err == nil && setsPrefixes {
		return t.opt.AwaitMembers(ctx, changesPrefixes)
	} else if err == nil {
		return nil
	}
	if _, ok := t.SetLocally(changes); !ok {
		return explain(err)
	}
	t.opt.Logger.Info("CONFIG SET has changed a setting of the cluster on this node only, until the cluster accepts it", "because", err)
	return nil
}

// hasEvents reports whether changes only repeat the events that are set. Applications do that on every
// connection, which must not cost a round of consensus.
func (t *Table) hasEvents(changes maxdata.Parameters) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	events, set := merge(t.cluster, t.own)[admin.EventsName]
	return set && maps.Equal(changes, maxdata.Parameters{admin.EventsName: events})
}

// SetLocally changes settings for this node until the cluster takes them, and returns how to revert
// that. It takes only Redis's parameters, which applications set and expect to succeed, and only
// while they evict nothing.
func (t *Table) SetLocally(changes maxdata.Parameters) (revert func(), ok bool) {
	defer t.refresh()
	t.mu.Lock()
	defer t.mu.Unlock()
	needsCluster := func(name string) bool {
		return !admin.IsKnownToRedis(name) || name == admin.RedisVersionName || isFixedByBound(t.cluster, name)
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(changes)), needsCluster) {
		return nil, false
	}
	previous, cluster := t.own, t.cluster
	if t.own = merge(previous, changes); maps.Equal(t.own, previous) {
		return nil, true
	}
	return func() {
		defer t.refresh()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.own = previous
		maps.DeleteFunc(t.own, func(name, _ string) bool { return overrules(cluster, t.cluster, name) })
	}, true
}

// forgetOwn drops this node's own values of the given parameters.
func (t *Table) forgetOwn(given maxdata.Parameters) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range given {
		delete(t.own, name)
	}
}

// layers returns the parameters of the file, of the register, and those of this node that may be
// proposed: none while a provisional login may have set them.
func (t *Table) layers() (file, cluster, own maxdata.Parameters) {
	confirmed := t.opt.LoginsAreConfirmed() // not under mu: it may revert
	t.mu.Lock()
	defer t.mu.Unlock()
	if confirmed {
		own = maps.Clone(t.own)
	}
	return t.file, t.cluster, own
}

// changeRegister is [register.Register.Change] for parameters.
func (t *Table) changeRegister(ctx context.Context, change func(maxdata.Parameters) (maxdata.Parameters, error)) error {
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
	var inDoubt *register.InDoubtError
	var refusal command.Fault
	switch {
	case err == nil:
		return nil
	case errors.As(err, &inDoubt):
		return command.Fault(fmt.Sprintf("UNCERTAIN the change to the cluster's settings may yet take effect: %v. Repeat it to be sure", err))
	case errors.As(err, &refusal):
		return refusal
	case errors.Is(err, register.ErrNotMember):
		return command.Fault(fmt.Sprintf("ERR maxmemory, max-data, evict-databases, strict-prefixes and announce-redis-version belong to the cluster, and %v", err))
	}
	return command.Fault(fmt.Sprintf("NOQUORUM the cluster's settings were not changed: %v", err))
}

// errSeeded ends a seed that comes too late.
var errSeeded = errors.New("max-data has been set before")

// seed makes the file's settings the cluster's, unless the cluster has ever had a max-data.
func (t *Table) seed(ctx context.Context) error {
	file, _, own := t.layers()
	t.mu.Lock()
	needed := t.needsSeed()
	t.mu.Unlock()
	if !needed {
		return nil
	}
	err := t.changeRegister(ctx, func(cluster maxdata.Parameters) (maxdata.Parameters, error) {
		if _, set := cluster[maxdata.MaxDataName]; set {
			return nil, errSeeded
		}
		if t.opt.OnlyMaxmemory && t.hasIgnoredMaxmemory(cluster) {
			return nil, ErrChooseBound
		}
		return merge(maxdata.Defaults().Parameters(), cluster, selectSeed(file), own, selectRedisVersion(cluster)), nil
	})
	if errors.Is(err, errSeeded) {
		return nil
	}
	t.mu.Lock()
	t.unseeded = err != nil
	t.mu.Unlock()
	if errors.Is(err, ErrChooseBound) {
		return err
	}
	return explain(err)
}

// proposal returns the register's parameters as this node knows them, and what it wants changed: its
// own values, and the file's evict-databases if the cluster has none. A max-data that is set at
// another node must spare the same databases. It also proposes the record of an upgrade (maxmemory.go).
func (t *Table) proposal() (known, proposed maxdata.Parameters) {
	file, known, proposed := t.layers()
	if databases := file[maxdata.DatabasesName]; databases != "" && known[maxdata.DatabasesName] == "" {
		proposed = merge(proposed, maxdata.Parameters{maxdata.DatabasesName: databases})
	}
	if known[maxdata.MaxDataName] == "" && known[ignoredMaxmemoryName] == "" && t.hasIgnoredMaxmemory(known) {
		proposed = merge(proposed, maxdata.Parameters{ignoredMaxmemoryName: "yes"})
	}
	return known, proposed
}

// propose offers the cluster this node's proposal, if it has one.
func (t *Table) propose(ctx context.Context) error {
	if _, proposed := t.proposal(); len(proposed) == 0 {
		return nil
	}
	err := t.changeRegister(ctx, func(cluster maxdata.Parameters) (maxdata.Parameters, error) {
		known, proposed := t.proposal() // a CONFIG SET may have come first
		next := merge(cluster)
		for name, value := range proposed {
			if !overrules(known, cluster, name) {
				next[name] = value
			}
		}
		return next, nil
	})
	if err == nil {
		t.mu.Lock()
		maps.DeleteFunc(t.own, func(name, value string) bool { return t.cluster[name] == value })
		t.mu.Unlock()
	}
	return err
}

// Run seeds the cluster's settings from the file, applies its edits, proposes this node's own, and warns while the file
// differs from the cluster, until ctx ends or it fails with [ErrChooseBound]. The node must be a member.
func (t *Table) Run(ctx context.Context) error {
	var refusal, differences string // the last ones that were logged
	for {
		t.followStrictLine(ctx)
		if err := t.seed(ctx); errors.Is(err, ErrChooseBound) {
			return err
		} else if err != nil && ctx.Err() == nil && err.Error() != refusal {
			refusal = err.Error()
			t.opt.Logger.Warn("max-data of the file or flag has no effect until the cluster accepts it", "err", err)
		}
		if err := t.applyEdits(ctx); err != nil {
			t.opt.Logger.Debug("the cluster has not accepted the edits of this node's file", "err", err)
		}
		if err := t.seedRedisVersion(ctx); err != nil {
			t.opt.Logger.Debug("the cluster has not accepted the version of Redis to announce", "err", err)
		}
		if err := t.propose(ctx); err != nil {
			t.opt.Logger.Debug("the cluster has not accepted this node's settings", "err", err)
		}
		if now := t.describeDifferences(); now != differences {
			if differences = now; now != "" {
				t.opt.Logger.Warn("the cluster's settings differ from this node's file or flags, and the cluster wins: "+
					"change them by CONFIG SET, or correct the file", "settings", now)
			}
		}
		if wakeup.Sleep(ctx, checkEvery) != nil {
			return nil
		}
	}
}

// describeDifferences lists the parameters of the file to which the cluster gives another value.
func (t *Table) describeDifferences() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []string
	for _, name := range admin.ClusterParameterNames {
		if theirs, set := t.cluster[name]; set && t.file[name] != "" && t.file[name] != theirs {
			all = append(all, fmt.Sprintf("%s is %s, not %s", name, cmp.Or(theirs, `""`), t.file[name]))
		}
	}
	return strings.Join(all, "; ")
}
