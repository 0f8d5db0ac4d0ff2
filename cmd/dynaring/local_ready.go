package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// notAll returns the error for a cluster in which some nodes cannot be used.
func notAll(missing []string, gone bool) error {
	if gone {
		return fmt.Errorf("not the whole cluster answers: %s", strings.Join(missing, "; "))
	}
	return fmt.Errorf("the cluster does not answer yet: %s", strings.Join(missing, "; "))
}

// notReady lists the nodes that cannot be used yet, each with the reason. gone means that
// waiting will not help.
func notReady(ctx context.Context, configs []config.Config, running func(name string) bool) (missing []string, gone bool) {
	for _, c := range configs {
		if !running(c.Name) {
			missing, gone = append(missing, c.Name+" is not running"), true
			continue
		}
		if err := seesAll(ctx, c, len(configs)); err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", c.Name, err))
		}
	}
	return missing, gone
}

// seesAll asks one node whether it serves, and whether all members do.
func seesAll(ctx context.Context, c config.Config, want int) error {
	client := dial(c.Addr, c.RequirePass) // a new one: an old one remembers a refusal for a second
	defer client.Close()
	status, err := clusterStatus(ctx, client)
	if err != nil {
		return err
	}
	return status.serving(want)
}

// greet says how to connect and what to try.
func (a app) greet(configs []config.Config, o localOptions, err error) {
	var b strings.Builder
	if err != nil {
		fmt.Fprintf(&b, "\n%v\n", err)
	} else {
		fmt.Fprintf(&b, "\nThe cluster is ready: %d nodes, every key on %d of them.\n", len(configs), min(o.serve.node.N, len(configs)))
	}
	cli, pass := fmt.Sprintf("redis-cli -p %d", o.port), ""
	if o.serve.node.RequirePass != "" {
		cli, pass = cli+" -a PASSWORD", " --pass PASSWORD"
	}
	next := configs[0]
	next.Name = fmt.Sprintf("n%d", len(configs)+1)
	next.Addr, next.Also = localAddrs(o.port + len(configs))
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

`, cli, last, configs[0].Addr+pass, os.Args[0], quoted(filepath.Join(o.dir, configs[0].Name+".log")), o.child(next).byHand)
	fmt.Fprint(a.stdout, b.String())
}
