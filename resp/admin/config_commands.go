package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// configure sets up CONFIG's parameters.
func (a *Admin) configure() (err error) {
	start := map[string]string{}
	maps.Copy(start, a.opts.Start)
	if level := a.opts.Process.Level; level != nil {
		start["loglevel"] = LevelName(level.Level())
	}
	if a.writesDump() { // jobs find the file by these
		start["dir"], start["dbfilename"] = filepath.Dir(a.dump().Path()), filepath.Base(a.dump().Path())
	}
	if a.config, err = newConfig(start, &a.opts); err != nil {
		return err
	}
	if err := a.config.checkSafeguards(a.opts.Parameters); err != nil {
		return err
	}
	all := slices.DeleteFunc(slices.Clone(a.config.all), func(p *parameter) bool { // these have flags
		return !isOfTLSPorts(p) || a.config.named(p.name) == p.byDefault
	})
	for _, p := range a.opts.Parameters {
		news, err := a.set([]Parameter{p}, nil) // the TLS ports have begun with these values
		if err != nil {
			return errParameter(p, err)
		}
		all = append(all, news...)
	}
	if err := a.config.checkSomeDatabaseExists(selectClusterParameters(a.config.changed())); err != nil {
		return fmt.Errorf("parameter %q: %w", maxdata.DatabasesName, err)
	}
	if a.opts.Cluster != nil {
		a.config.useCluster(a.opts.Cluster)
	}
	all = slices.DeleteFunc(all, func(p *parameter) bool { // in a redis.conf, they have chosen the durability and what is loaded
		return p.name == "appendonly" || p.name == "aof-load-truncated"
	})
	a.config.logHarmless(a.opts.Logger, all) // last: whether a parameter has an effect may depend on a later one
	return nil
}

func errParameter(p Parameter, err error) error {
	return fmt.Errorf("parameter %q: %w", p.Name+" "+p.Value, err)
}

// Set applies changed lines of the node's file as CONFIG SET does: all of them or none.
func (a *Admin) Set(list []Parameter) error {
	if err := a.config.checkSafeguards(list); err != nil {
		return err
	}
	changes, err := a.config.checkForCluster(list)
	if len(changes) > 0 {
		err = a.config.cluster.Set(context.Background(), changes)
		a.config.cluster.SetFile(changes)
	}
	if err != nil {
		return err
	}
	return a.setLocally(list)
}

// setInCluster sets those of a client's parameters that are the cluster's. No node can revert that,
// so a provisional login changes at most this node's values.
func (a *Admin) setInCluster(c *dispatch.Caller, args [][]byte, list []Parameter) error {
	changes, err := a.config.checkForCluster(list)
	if len(changes) == 0 {
		return err
	}
	if err := c.ConfirmLogin(args); err == nil {
		return a.config.cluster.Set(c.Context, changes)
	} else if !errors.Is(err, login.ErrProvisional) {
		return err
	}
	return c.SetRevertibly(args, func() (func(), error) {
		if revert, ok := a.config.cluster.SetLocally(changes); ok {
			return revert, nil
		}
		return nil, login.ErrProvisional
	})
}

// setLocally sets all of the parameters or none on this node, and logs which have no effect. A
// value that is set again is not logged again: applications do that on every connection.
func (a *Admin) setLocally(list []Parameter) error {
	news, err := a.set(list, a.opts.ReloadTLS)
	a.config.logHarmless(a.opts.Logger, news)
	return err
}

// setRevertibly is setLocally, and returns how to restore the previous values; nil if they are the same.
func (a *Admin) setRevertibly(list []Parameter) (revert func(), err error) {
	var previous []Parameter
	for _, p := range list {
		name := strings.ToLower(p.Name)
		previous = append(previous, Parameter{name, a.config.named(name)})
	}
	if err := a.setLocally(list); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(previous, func(p Parameter) bool { return p.Value != a.config.named(p.Name) }) {
		return nil, nil
	}
	return func() {
		_, err := a.set(previous, a.opts.ReloadTLS)
		a.opts.Logger.Warn("reverting a CONFIG SET that the cluster's users would not have allowed", "parameter", previous[0].Name, "restored", err == nil)
	}, nil
}

// set is config.set, and also passes the log its settings.
func (a *Admin) set(list []Parameter, reloadTLS func(TLSSettings) error) (news []*parameter, err error) {
	before := a.config.named("loglevel")
	if news, err = a.config.set(list, reloadTLS); err != nil {
		return nil, err
	}
	if now := a.config.named("loglevel"); now != before && a.opts.Process.Level != nil {
		a.opts.Process.Level.Set(LevelOf(now))
	}
	if hides := a.opts.Process.HidesUserData; hides != nil && slices.Contains(news, a.config.byName[HideUserDataName]) {
		hides.Store(a.config.named(HideUserDataName) == yes)
	}
	return news, nil
}

// configGet answers the parameters whose name or alias matches one of the patterns. If both
// match, it answers the parameter under both.
func (a *Admin) configGet(caller *dispatch.Caller, args [][]byte) any {
	c := a.config
	var names []string
	for _, arg := range args[2:] {
		pattern := command.AppendLower(nil, arg)
		if !slices.ContainsFunc(pattern, func(c byte) bool { return strings.IndexByte(`*?[\`, c) >= 0 }) {
			if c.byName[string(pattern)] != nil && !slices.Contains(names, string(arg)) {
				names = append(names, string(arg)) // with upper and lower case as the client wrote it
			}
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(c.byName)) {
			if command.Glob(pattern, []byte(name)) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	seesCluster, err := caller.SeesCluster()
	values := proto.Map{}
	for _, name := range names {
		if p := c.byName[strings.ToLower(name)]; err == nil || p.name != "cluster-enabled" {
			values = append(values, name, c.shown(p, seesCluster))
		} else if len(names) == 1 {
			return err
		}
	}
	return values
}

// shown returns a parameter's value for CONFIG GET. Programs judge by some parameters whether their
// data are safe, so those say what the node does, whatever they have been set to.
func (c *config) shown(p *parameter, seesCluster bool) string {
	switch {
	case p.name == "appendonly":
		return yes
	case p.name == "appendfsync" && c.protections.SyncsEveryWrite:
		return "always"
	case p.name == "appendfsync":
		return "everysec"
	case p.name == "cluster-enabled" && !seesCluster:
		return no
	case p.name == EventsName:
		return shownEvents(c.named(p.name))
	}
	return c.named(p.name)
}

// configSet sets all of the given parameters, or none.
func (a *Admin) configSet(c *dispatch.Caller, args [][]byte) any {
	if len(args)%2 != 0 {
		return command.ErrSyntax
	}
	var list []Parameter
	for pair := range slices.Chunk(args[2:], 2) {
		list = append(list, Parameter{string(pair[0]), string(pair[1])})
	}
	if p, err := a.config.findUnmet(list); err != nil {
		return errConfigSet(p.Name, err)
	}
	if err := a.setInCluster(c, args, list); err != nil {
		return err
	}
	if err := a.setPassword(c, args, list); err != nil {
		return err
	}
	err := c.SetRevertibly(args, func() (revert func(), err error) { return a.setRevertibly(list) })
	if bad, ok := errors.AsType[*tlsError](err); ok {
		a.opts.Logger.Warn("CONFIG SET cannot change TLS: keeping the previous certificates and settings", "err", bad.error)
		return errConfigSet(bad.parameter, fault("Unable to update TLS configuration. Check server logs."))
	} else if err != nil {
		return err
	}
	c.Server.SettingsChanged()
	c.Server.SlowLog.Shrink(a.config.now.Load().SlowLogLength)
	return proto.OK
}

// configRewrite writes the parameters that CONFIG SET changed to the configuration file.
func (a *Admin) configRewrite(*dispatch.Caller, [][]byte) any {
	rewrite := a.opts.Process.Rewrite
	if rewrite == nil {
		return fault("ERR The server is running without a config file")
	}
	if err := rewrite(a.config.changed()); err != nil {
		return fault("ERR Rewriting config file: " + err.Error())
	}
	return proto.OK
}

// configResetStat resets the counts that INFO shows.
func (a *Admin) configResetStat(c *dispatch.Caller, _ [][]byte) any {
	a.expiredAtReset.keys.Store(a.opts.Node.Expired())
	a.expiredAtReset.fields.Store(a.opts.Node.ExpiredFields())
	c.Server.ResetStats()
	return proto.OK
}

// ClusterParametersChanged puts the current values of Options.Cluster in force.
func (a *Admin) ClusterParametersChanged() { a.config.refresh() }

// Settings returns the server's settings, which CONFIG SET replaces, for resp.Options.
func (a *Admin) Settings() *atomic.Pointer[dispatch.Settings] { return &a.config.now }
