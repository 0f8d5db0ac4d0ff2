package serve

import (
	"context"
	"flag"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/peterbourgon/ff/v3"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
	"github.com/dynaring/dynaring/cmd/internal/node"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/resp/acl/userfile"
)

// reloadable are the flags that SIGHUP applies. All others need a restart.
var reloadable = slices.Concat([]string{"log-level", "requirepass", "protected-mode", "max-clients", "max-value", settings.RedisConfigFlag, settings.UserFlag, settings.RescueFlag,
	"cluster-secret", "cluster-secret-also", "tls-cert", "tls-key", "tls-ca",
	"tls-cert-file", "tls-key-file", "tls-key-file-pass", "tls-ca-cert-file", "tls-ca-cert-dir", "tls-auth-clients", "tls-auth-clients-user", "peer-tls-transition"},
	settings.BackupFlags, settings.ClusterFlags)

// flagValues returns the value of each flag as text.
func flagValues(fs *flag.FlagSet) map[string]string {
	all := map[string]string{}
	fs.VisitAll(func(f *flag.Flag) { all[f.Name] = f.Value.String() })
	return all
}

// reloader reloads the settings while the node runs, and keeps them for a restart within this
// process.
type reloader struct {
	args   []string // the command line, without the word serve
	node   *node.Node
	log    *slog.Logger
	notify func(state string) // tells the supervisor

	last    config.Config     // as it was read last
	notes   []string          // that were logged
	values  map[string]string // of the flags, as they were read last
	started map[string]string // the same, when the node started
}

// runWithRestarts runs a node, and runs it again with the latest settings if it stopped in
// order to restart. A signal that arrives before that restart is a clean stop.
func (r *reloader) runWithRestarts(ctx context.Context, run func() error) error {
	for {
		r.started = r.values
		err := run()
		switch {
		case !identity.NeedsRestart(err):
			return err
		case ctx.Err() != nil:
			r.log.Info("not restarting, because a stop was requested: " + err.Error())
			return nil
		}
		r.log.Info("restarting: " + err.Error())
	}
}

// run reloads the settings at each signal, until ctx ends.
func (r *reloader) run(ctx context.Context, signals <-chan os.Signal) {
	for {
		select {
		case <-signals:
			r.notify(daemon.SdNotifyReloading + "\n" + daemon.SdNotifyMonotonicUsec())
			r.reload()
			r.notify(daemon.SdNotifyReady)
		case <-ctx.Done():
			return
		}
	}
}

// reload applies what has changed in the configuration file since it was last read. If the file
// is invalid, nothing changes.
func (r *reloader) reload() {
	var next settings.Settings
	fs := flag.NewFlagSet("dynaring serve", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	next.Register(fs)
	err := ff.Parse(fs, r.args, next.Sources(fs)...)
	if err == nil {
		next.Resolve(fs)
		others := next.Node
		others.Users = userfile.Source{} // a mistake in the users must not hold up a certificate, or a rescue
		err = others.Validate()
	}
	if err != nil {
		r.log.Error("SIGHUP: invalid configuration, keeping the current settings: " + cli.Explain(err))
		r.node.ToDo().Set(report.ReloadFailed, true)
		return
	}
	for _, note := range next.Notes {
		if !slices.Contains(r.notes, note) {
			r.log.Warn(note, "file", next.File)
		}
	}
	r.notes = next.Notes
	err = r.node.Reload(r.last, next.Node)
	r.node.ToDo().Set(report.ReloadFailed, err != nil)
	switch {
	case err != nil:
		r.log.Error("SIGHUP: not everything could be reloaded: " + cli.Explain(err))
	case next.File == "":
		r.log.Info("SIGHUP: there is no --config to reload; certificates are reloaded automatically")
	default:
		r.log.Info("SIGHUP: the settings were reloaded", "file", next.File)
	}
	var later []string
	for name, value := range flagValues(fs) {
		if value != r.started[name] && !slices.Contains(reloadable, name) {
			later = append(later, "--"+name)
		}
	}
	r.node.ToDo().Set(report.RestartNeeded, len(later) > 0)
	if slices.Sort(later); len(later) > 0 {
		r.log.Warn("these changed settings take effect only after a restart: " + strings.Join(later, ", "))
	}
	next.Node.Version = r.last.Version // no flag
	r.last, r.values = next.Node, flagValues(fs)
}
