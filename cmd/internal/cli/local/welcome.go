package local

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// printWelcome says how to connect and what to try.
func (a runner) printWelcome(configs []config.Config, o options, err error) {
	var b strings.Builder
	if err != nil {
		fmt.Fprintf(&b, "\n%v\n", err)
	} else {
		fmt.Fprintf(&b, "\nThe cluster is ready: %d nodes, every key on %d of them.\n", len(configs), min(o.serve.Node.N, len(configs)))
	}
	cli, pass := fmt.Sprintf("redis-cli -p %d", o.port), ""
	if o.serve.Node.RequirePass != "" {
		cli, pass = cli+" -a PASSWORD", " --pass PASSWORD"
	}
	next := configs[0]
	next.Name = fmt.Sprintf("n%d", len(configs)+1)
	next.Addr, next.Also = loopbackAddrs(o.port + len(configs))
	next.DataDir = filepath.Join(o.dir, next.Name)
	last := strings.Replace(cli, fmt.Sprint(o.port), fmt.Sprint(o.port+len(configs)-1), 1)
	fmt.Fprintf(&b, `
Any node takes any command:
  %[1]s SET greeting hello
  %[2]s GET greeting

Two writers that know nothing of each other leave siblings:
  %[1]s DPUT cart milk
  %[2]s DPUT cart bread
  %[1]s DGET cart             a context, and both values
  %[1]s DPUT cart "milk,bread" CONTEXT "$(%[1]s DGET cart | head -n 1)"

See how it is:    %[4]s cluster status -a %[3]s
What nodes log:   tail -f %[5]s
Add a node:       %[6]s
Ctrl-C stops the cluster.

`, cli, last, configs[0].Addr+pass, os.Args[0], shellQuote(filepath.Join(o.dir, configs[0].Name+".log")), o.child(next).manualCommand)
	fmt.Fprint(a.Stdout, b.String())
}
