package connect

import (
	"errors"
	"flag"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// Side is one of the two servers of a command that has two, such as "from" and "to". The server is
// an argument, and its flags have the side as a prefix: --from-user.
type Side string

// loginFlags are the flags that each side has.
var loginFlags = []string{"user", "pass", "tls", "cacert", "cert", "key", "sni", "insecure"}

// Register defines the side's flags on fs.
func (s Side) Register(fs *flag.FlagSet, f *Flags) {
	var plain flag.FlagSet
	f.Register(&plain)
	// REDISCLI_AUTH is meant for one server, and must not be sent to the other.
	f.fallbackPassword, f.side = "", s
	for _, name := range loginFlags {
		one := plain.Lookup(name)
		fs.Var(one.Value, s.flagName(name), s.reword(one.Usage))
	}
}

// Group returns the side's flags, for a command's help.
func (s Side) Group() cli.FlagGroup {
	g := cli.FlagGroup{Title: "Connection to " + s.argument()}
	for _, name := range loginFlags {
		g.Flags = append(g.Flags, s.flagName(name))
	}
	return g
}

func (s Side) flagName(name string) string { return string(s) + "-" + name }

func (s Side) argument() string { return strings.ToUpper(string(s)) }

// reword adapts a text that names the flags of a command with one server.
func (s Side) reword(text string) string {
	pairs := []string{
		"--tls-addr", "--tls-addr", // the node's flag
		" or " + redisCLIPassword, "",
		cli.EnvName("pass"), cli.EnvName(s.flagName("pass")),
		"; " + askAnother, "",
		"no node runs", "no server runs",
		"-a: ", s.argument() + ": ",
		"of -a", "of " + s.argument(),
	}
	for _, name := range loginFlags {
		pairs = append(pairs, "--"+name, "--"+s.flagName(name))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// rewordError is reword for an error. Without a side, it returns err.
func (s Side) rewordError(err error) error {
	if err == nil || s == "" {
		return err
	}
	return errors.New(s.reword(err.Error()))
}
