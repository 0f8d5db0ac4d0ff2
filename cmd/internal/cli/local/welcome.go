package local

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/console"
)

// printWelcome says how to connect and what to try. needsUser means that the default user may not
// do all that.
func (a runner) printWelcome(configs []config.Config, o options, needsUser bool, err error) {
	var b strings.Builder
	if err != nil {
		fmt.Fprintf(&b, "\n%v\n", err)
	} else {
		fmt.Fprintf(&b, "\nThe cluster is ready: %d nodes, every key on %d of them.\n", len(configs), len(bySite(configs))*min(o.serve.Node.N, o.nodes))
	}
	login := o.login()
	if needsUser {
		login.User = "USER"
	}
	clientFlags, ourFlags := login.Options(), login.Options()
	if needsUser || login.Password != "" {
		clientFlags, ourFlags = clientFlags+" -a PASSWORD", ourFlags+" --pass PASSWORD"
	}
	client := func(addr string) string { return "redis-cli -p " + portOf(addr) + clientFlags }
	var sentinels []string
	for _, c := range configs[:o.nodes] {
		sentinels = append(sentinels, cmp.Or(c.SentinelAddr, c.TLSSentinelAddr))
	}
	first, last := configs[0], configs[o.nodes-1] // of one site, so that each reads what the other wrote
	added := o.node(len(configs))
	added.Join = first.Join
	b.WriteString(describeSites(configs, client))
	fmt.Fprintf(&b, `
Any node takes any command:
  %[1]s SET greeting hello
  %[2]s GET greeting

Two concurrent writes leave siblings:
  %[1]s DPUT cart milk
  %[2]s DPUT cart bread
  %[1]s DGET cart             a context, and both values
  %[1]s DPUT cart "milk,bread" CONTEXT "$(%[1]s DGET cart | head -n 1)"
`, client(first.MainAddr()), client(last.MainAddr()))
	fmt.Fprintf(&b, `
Sentinel clients find a node at %s:
  %s SENTINEL GET-MASTER-ADDR-BY-NAME %s
`, strings.Join(sentinels, ", "), client(sentinels[0]), cli.ShellQuote(first.SentinelNames[0]))
	fmt.Fprintf(&b, `
Open the console:  %s
Check the status:  %s cluster status -a %s
Follow the logs:   tail -f %s
Add a node:        %s
Ctrl-C stops the cluster.

`, console.URL(first.HTTPAddr, first.HTTPAuth && o.tls), os.Args[0], first.MainAddr()+ourFlags, cli.ShellQuote(filepath.Join(o.dir, first.Name+".log")), o.child(added).manualCommand)
	fmt.Fprint(a.Stdout, b.String())
}
