package settings

import (
	"flag"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// lineFlags are the flags that Redis lacks and that may be lines of a redis.conf, as UserFlag may.
// The other flags are refused there, because earlier releases ignored such lines: if data-dir
// took effect, an upgraded node would start with an empty database.
var lineFlags = append([]string{
	"addr-mode", "compatible-with", "http-auth", "lease-reads", "peer-tls-transition", "pipeline-order", "request-memory", "sentinel-addr", "sentinel-name", "sentinel-no-replicas",
	"tls-addr", "tls-cluster-addr", "tls-sentinel-addr", "replica-addr", "tls-replica-addr",
	"cluster-replica-addr", "tls-cluster-replica-addr", saveToFlag,
}, BackupFlags...)

// applyLineFlags sets the flags of lineFlags that the file has.
func (c *redisConf) applyLineFlags() {
	for _, name := range lineFlags {
		l, ok := c.last[name]
		if !ok {
			continue
		}
		if value, err := flagValue(c.flags.Lookup(name), l); err != nil {
			c.errs.add(l.at, "%s %s: %w", l.name, l.value(), err)
		} else {
			c.setFlag(l, name, value)
		}
	}
}

// flagValue returns the value of a line as its flag takes it: a switch as true or false, a list
// with commas.
func flagValue(f *flag.Flag, l redisLine) (string, error) {
	if _, isSwitch := f.Value.(interface{ IsBoolFlag() bool }); isSwitch {
		var on yesNo
		err := on.Set(l.value())
		return strconv.FormatBool(bool(on)), err
	}
	switch f.Value.(type) {
	case *list, addresses:
		return strings.Join(strings.Fields(strings.ReplaceAll(l.value(), ",", " ")), ","), nil
	}
	return l.value(), nil
}

// envName returns the environment variable of a flag.
func envName(flag string) string {
	return cli.EnvPrefix + "_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}
