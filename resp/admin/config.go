package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Parameter is a parameter of CONFIG and its value.
type Parameter struct{ Name, Value string }

// parameter describes a parameter of CONFIG.
type parameter struct {
	name, alias string // alias: its name in older versions of Redis
	byDefault   string

	kind    kind
	lo      int64  // bounds of numbers and sizes
	hi      uint64 // see lo
	choices string // "a, b, c"
	check   func(old, text string) (value string, err error)
}

type kind uint8

const (
	freeText    kind = iota
	wholeNumber      // of 64 bits
	memorySize       // bytes, or with a unit: 1gb
	boolean          // yes or no
	oneWord          // of choices
	immutable        // only set when the process starts
	guarded          // immutable, with the error that Redis gives for a protected parameter
)

// Constructors of parameters, by kind.
func anyText(name, byDefault string) *parameter { return &parameter{name: name, byDefault: byDefault} }
func fixed(name, value string) *parameter {
	return &parameter{name: name, byDefault: value, kind: immutable}
}
func protected(name, value string) *parameter {
	return &parameter{name: name, byDefault: value, kind: guarded}
}
func yesNo(name, byDefault string) *parameter {
	return &parameter{name: name, byDefault: byDefault, kind: boolean}
}
func choice(name, byDefault, choices string) *parameter {
	return &parameter{name: name, byDefault: byDefault, kind: oneWord, choices: choices}
}
func number64(name string, byDefault, lo int64, hi uint64) *parameter {
	return &parameter{name: name, byDefault: strconv.FormatInt(byDefault, 10), kind: wholeNumber, lo: lo, hi: hi}
}
func memory(name string, byDefault, lo int64, hi uint64) *parameter {
	return &parameter{name: name, byDefault: strconv.FormatInt(byDefault, 10), kind: memorySize, lo: lo, hi: hi}
}

// or returns p with an alias: its older name.
func (p *parameter) or(alias string) *parameter { p.alias = alias; return p }

// checked returns p with a check that follows the check of its kind.
func (p *parameter) checked(check func(old, text string) (string, error)) *parameter {
	p.check = check
	return p
}

// parse returns the value that p gets when it is set to text. old is its value so far.
func (p *parameter) parse(old, text string) (value string, err error) {
	value = text
	switch p.kind {
	case wholeNumber:
		n, err := command.ParseInt([]byte(text))
		if err != nil {
			return "", fault("argument couldn't be parsed into an integer")
		}
		if n < p.lo || n > 0 && uint64(n) > p.hi {
			return "", p.outOfRange()
		}
	case memorySize:
		n, ok := parseMemory(text)
		if !ok {
			return "", fault("argument must be a memory value")
		}
		if n > p.hi || p.lo > 0 && n < uint64(p.lo) {
			return "", p.outOfRange()
		}
		value = strconv.FormatUint(n, 10)
	case boolean:
		if value = strings.ToLower(text); value != yes && value != no {
			return "", fault("argument must be 'yes' or 'no'")
		}
	case oneWord:
		if value = p.choose(text); value == "" {
			return "", fault("argument(s) must be one of the following: " + p.choices)
		}
	}
	if p.check != nil {
		return p.check(old, value)
	}
	return value, nil
}

const yes, no = "yes", "no"

func (p *parameter) outOfRange() error {
	return faultf("argument must be between %d and %d inclusive", p.lo, p.hi)
}

// choose returns the choice that equals text, whatever the case of its letters, or "".
func (p *parameter) choose(text string) string {
	for c := range strings.SplitSeq(p.choices, ", ") {
		if strings.EqualFold(c, text) {
			return c
		}
	}
	return ""
}

// config holds the values of the parameters. Its methods may be called from any
// goroutine.
type config struct {
	byName map[string]*parameter // by name and by alias
	all    []*parameter
	now    atomic.Pointer[dispatch.Settings] // derived from the values

	protections Protections
	servesTLS   bool // some port speaks TLS
	dialTLS     func(TLSSettings) (*tls.Config, error)
	cluster     ClusterParameters // see useCluster

	mu struct {
		sync.Mutex
		values map[*parameter]string
		set    map[*parameter]bool // those that CONFIG SET has set
	}
}

// newConfig returns the config at the start: Redis's defaults, changed by the values in
// start.
func newConfig(start map[string]string, o *Options) (*config, error) {
	c := &config{
		all: parameters(), byName: map[string]*parameter{},
		protections: o.Protections, servesTLS: o.ReloadTLS != nil, dialTLS: o.DialTLS,
	}
	c.mu.values, c.mu.set = map[*parameter]string{}, map[*parameter]bool{}
	for _, p := range c.all {
		c.byName[p.name] = p
		if p.alias != "" {
			c.byName[p.alias] = p
		}
		c.mu.values[p] = p.byDefault
	}
	for name, value := range start {
		p := c.byName[name]
		if p == nil {
			return nil, fmt.Errorf("resp: no parameter %q", name)
		}
		c.mu.values[p] = value
	}
	now, err := c.newSettings()
	c.now.Store(now)
	return c, err
}

// value returns a parameter's value. The mutex is held.
func (c *config) value(name string) string {
	if c.cluster != nil && name == MaxmemoryName {
		name = maxdata.MaxDataName
	}
	if c.cluster != nil && slices.Contains(ClusterParameterNames, name) {
		return cmp.Or(c.cluster.Parameters()[name], c.byName[name].byDefault)
	}
	return c.mu.values[c.byName[name]]
}

// named returns the value of the parameter with a name, which must exist.
func (c *config) named(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value(name)
}

// set sets all of the parameters or none. It returns those that it has set for the first time,
// or to a new value. If the TLS ports use one of them, reloadTLS has to succeed, unless it is nil.
func (c *config) set(list []Parameter, reloadTLS func(TLSSettings) error) (news []*parameter, err error) {
	params := make([]*parameter, len(list))
	seen := map[*parameter]bool{}
	for i, s := range list {
		p := c.byName[strings.ToLower(s.Name)]
		if p == nil {
			return nil, fault("ERR Unknown option or number of arguments for CONFIG SET - '" + command.Quote(s.Name) + "'")
		}
		switch params[i] = p; {
		case p.kind == immutable:
			return nil, errConfigSet(s.Name, fault("can't set immutable config"))
		case p.kind == guarded:
			return nil, errConfigSet(s.Name, fault("can't set protected config"))
		case seen[p]:
			return nil, errConfigSet(s.Name, fault("duplicate parameter"))
		}
		seen[p] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	old := maps.Clone(c.mu.values)
	for i, p := range params {
		value, err := p.parse(old[p], list[i].Value)
		if err != nil {
			c.mu.values = old
			return nil, errConfigSet(list[i].Name, err)
		}
		c.mu.values[p] = value
	}
	now, err := c.newSettings()
	if i := slices.IndexFunc(params, isOfTLSPorts); err == nil && i >= 0 && reloadTLS != nil {
		if err = reloadTLS(newTLSSettings(c.value)); err != nil {
			err = &tlsError{list[i].Name, err}
		}
	}
	if err != nil {
		c.mu.values = old
		return nil, err
	}
	news = slices.DeleteFunc(params, func(p *parameter) bool { return c.mu.set[p] && c.mu.values[p] == old[p] })
	maps.Copy(c.mu.set, seen)
	c.now.Store(now)
	return news, nil
}

// tlsError says why the TLS ports could not take a parameter. It may describe any file of the
// machine, so it is for the log and not for clients.
type tlsError struct {
	parameter string
	error
}

func errConfigSet(name string, why error) fault {
	return faultf("ERR CONFIG SET failed (possibly related to argument '%s') - %v", strings.ToLower(name), why)
}

// changed returns the parameters that CONFIG SET has set, with their values, in the order of
// the table.
func (c *config) changed() []Parameter {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []Parameter
	for _, p := range c.all {
		if c.mu.set[p] {
			out = append(out, Parameter{p.name, c.value(p.name)})
		}
	}
	return out
}

// MaxmemoryName is Redis's name for max-data. If both are given, max-data holds.
const MaxmemoryName = "maxmemory"

// HideUserDataName is the parameter that keeps keys and values out of the log.
const HideUserDataName = "hide-user-data-from-log"

// RedisVersionName is the parameter that says which version of Redis the cluster announces.
const RedisVersionName = "announce-redis-version"

// EventsName is the parameter that says which keyspace events are published.
const EventsName = "notify-keyspace-events"

// NodeDefaultNames are those of the cluster's parameters for which each node goes by its own file, until
// CONFIG SET gives the cluster a value.
var NodeDefaultNames = append([]string{EventsName, minReplicasName, maxLagName}, encodingNames...)

// ClusterParameterNames are the parameters that have one value for the whole cluster.
var ClusterParameterNames = slices.Concat([]string{MaxmemoryName, RedisVersionName, strict.ParameterName}, NodeDefaultNames, maxdata.ParameterNames)

// IsKnownToRedis reports whether Redis has a parameter of CONFIG too.
func IsKnownToRedis(name string) bool {
	return !slices.Contains([]string{maxdata.MaxDataName, maxdata.DatabasesName, strict.ParameterName}, name)
}

// ClusterParameters keeps the parameters that have one value for the whole cluster:
// [ClusterParameterNames]. It is given only values that have been checked.
type ClusterParameters interface {
	// SetFile is given values of this node's file and flags: at first, and when they change.
	SetFile(maxdata.Parameters)
	// Set changes all of the values or none. Clients may see its error.
	Set(context.Context, maxdata.Parameters) error
	// SetLocally changes values for this server alone, if they are such that it may. revert is nil
	// if nothing has changed.
	SetLocally(maxdata.Parameters) (revert func(), ok bool)
	// Parameters returns all values.
	Parameters() maxdata.Parameters
}

func isOfCluster(name string) bool {
	return slices.Contains(ClusterParameterNames, strings.ToLower(name))
}

// useCluster hands the cluster's parameters over to their keeper, with the values that have been
// set so far as the file's.
func (c *config) useCluster(cluster ClusterParameters) {
	cluster.SetFile(selectClusterParameters(c.changed()))
	c.cluster = cluster
	c.refresh()
}

// refresh derives the server's settings again.
func (c *config) refresh() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now, err := c.newSettings(); err == nil { // all values have been checked
		c.now.Store(now)
	}
}

func selectClusterParameters(list []Parameter) maxdata.Parameters {
	selected := maxdata.Parameters{}
	for _, p := range list {
		if isOfCluster(p.Name) {
			selected[p.Name] = p.Value
		}
	}
	if size, set := selected[MaxmemoryName]; set {
		selected[maxdata.MaxDataName] = cmp.Or(selected[maxdata.MaxDataName], size)
		delete(selected, MaxmemoryName)
	}
	return selected
}

// checkForCluster returns the parameters that are the cluster's. If there are any, it checks all.
func (c *config) checkForCluster(list []Parameter) (maxdata.Parameters, error) {
	isShared := func(given Parameter) bool {
		p := c.byName[strings.ToLower(given.Name)] // which may be an alias
		return p != nil && isOfCluster(p.name)
	}
	if c.cluster == nil || !slices.ContainsFunc(list, isShared) {
		return nil, nil
	}
	draft, err := NewDraft()
	if err == nil {
		_, err = draft.config.set(list, nil)
	}
	if err != nil {
		return nil, err
	}
	changes := selectClusterParameters(draft.Changed())
	if err := c.checkSomeDatabaseExists(changes); err != nil {
		return nil, errConfigSet(maxdata.DatabasesName, err)
	}
	return changes, nil
}

// checkSomeDatabaseExists refuses an evict-databases by which no key could ever be evicted.
func (c *config) checkSomeDatabaseExists(p maxdata.Parameters) error {
	settings, err := p.Settings()
	if err != nil {
		return err
	}
	count, _ := strconv.Atoi(c.named("databases")) // the node has checked it
	for db := range count {
		if settings.Databases.Contains(uint8(db)) {
			return nil
		}
	}
	return faultf("argument names no database that exists: they are 0 to %d", count-1)
}
