package connect

import (
	"cmp"
	"flag"
	"os"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// DefaultNode is the node that is asked without -a.
const DefaultNode = "127.0.0.1:6379"

// redisCLIPassword is the environment variable in which redis-cli takes a password.
const redisCLIPassword = "REDISCLI_AUTH"

// Group is the heading of the connection flags in a command's help.
var Group = cli.FlagGroup{
	Title: "Connection (also in the environment: --cacert as DYNARING_CACERT)",
	Flags: []string{cli.AddrFlag, "user", "pass", "tls", "cacert", "cert", "key", "sni", "insecure"},
}

// Flags are the values of the connection flags.
type Flags struct {
	Node             string // HOST:PORT, the path of a Unix socket, or a URL
	User, Password   string
	fallbackPassword string // from REDISCLI_AUTH
	side             Side   // "" in a command with one server

	TLS               bool // each of the fields below implies it
	CACert, Cert, Key string
	ServerName        string
	Insecure          bool
}

// Register defines the connection flags on fs.
func (f *Flags) Register(fs *flag.FlagSet) {
	f.fallbackPassword = os.Getenv(redisCLIPassword)
	fs.StringVar(&f.Node, cli.AddrFlag, DefaultNode, "`HOST:PORT` any node, by its address for Redis clients, or a URL:\n"+
		"redis://[USER:PASSWORD@]HOST[:PORT], rediss:// for TLS;\n-u is the same")
	fs.StringVar(&f.User, "user", "", "`NAME` the user to log in as")
	fs.StringVar(&f.Password, "pass", "", "`PASSWORD` its password; better as DYNARING_PASS or "+redisCLIPassword+", unseen")
	fs.BoolVar(&f.TLS, "tls", false, "connect by TLS; each flag below implies it")
	fs.StringVar(&f.CACert, "cacert", "", "`FILE` PEM: the CA of the node's certificate\n(default: the system's CAs)")
	fs.StringVar(&f.Cert, "cert", "", "`FILE` PEM: a client certificate")
	fs.StringVar(&f.Key, "key", "", "`FILE` PEM: its key (default: in the file of --cert)")
	fs.StringVar(&f.ServerName, "sni", "", "`NAME` the name in the node's certificate (default: the host of -a)")
	fs.BoolVar(&f.Insecure, "insecure", false, "do not verify the node's certificate")
}

// Target returns the node that the flags name. It reads the certificate files.
func (f Flags) Target() (Target, error) {
	f, err := f.expandNode()
	if err != nil {
		return Target{}, f.side.rewordError(err)
	}
	f.Password = cmp.Or(f.Password, f.fallbackPassword)
	f.TLS = f.TLS || f.Insecure || cmp.Or(f.CACert, f.Cert, f.Key, f.ServerName) != ""
	t := Target{flags: f}
	if f.TLS {
		t.tls, err = f.tlsConfig()
	}
	return t, f.side.rewordError(err)
}

// Options returns all flags but the node and the password, quoted for a shell, each after a
// blank. Both dynaring and redis-cli understand them.
func (f Flags) Options() string {
	var b strings.Builder
	if f.TLS {
		b.WriteString(" --tls")
	}
	for _, o := range [][2]string{
		{"cacert", f.CACert}, {"cert", f.Cert}, {"key", f.Key}, {"sni", f.ServerName}, {"user", f.User},
	} {
		if o[1] != "" {
			b.WriteString(" --" + o[0] + " " + cli.ShellQuote(o[1]))
		}
	}
	if f.Insecure {
		b.WriteString(" --insecure")
	}
	return b.String()
}
