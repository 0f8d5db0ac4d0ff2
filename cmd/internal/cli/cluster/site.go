package cluster

import (
	"context"
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// siteCommand returns `dynaring cluster site`.
func (a commands) siteCommand() *ffcli.Command {
	return cli.Group("dynaring cluster site", "Add, remove or suspend a data centre, or give databases a home.",
		a.siteChangeCommand(siteChange{
			name: "add", args: "NAME", options: " --home SITE|none [--this NAME] [--nodes NUMBER]", outcome: siteAdded,
			help: "Add a site. Its nodes join with --site NAME, and copy all data.",
			flags: func(fs *flag.FlagSet) {
				fs.String("home", "", "`SITE` the only site that writes databases without a home yet, as locks and\nqueues need; none: every site writes them")
				fs.String("this", "", "`NAME` for the existing site, if it has none yet")
				fs.Var(new(countFlag), "nodes", "`NUMBER` of nodes that must join before the site copies the data\n(default: the number of replicas)")
			},
		}),
		a.siteChangeCommand(siteChange{
			name: "remove", args: "NAME", options: " [--force]", outcome: siteRemoved,
			help: "Remove a site once another has all its writes; its nodes then stop serving.",
			flags: func(fs *flag.FlagSet) {
				fs.Bool("force", false, "the site is gone for good: give up the writes, and the changes to users and settings, that have not left it")
			},
		}),
		a.siteChangeCommand(siteChange{
			name: "suspend", args: "NAME", outcome: siteSuspended, isOneStep: true,
			help: "Stop replication with a site, until it is resumed. No write is lost.",
		}),
		a.siteChangeCommand(siteChange{
			name: "resume", args: "NAME", outcome: siteResumed, isOneStep: true,
			help: "Replicate with a suspended site again.",
		}),
		a.siteChangeCommand(siteChange{
			name: "home", args: "DATABASES NAME", options: " [--force]", outcome: homeMoved,
			help: "Let only one site write some databases, for queues and locks.",
			long: "DATABASES is a list such as 1, 0,2-5 or all. With the NAME none, every site may\nwrite them again.",
			flags: func(fs *flag.FlagSet) {
				fs.Bool("force", false, "the old home is lost: fail over at once, although two clients\nmay then hold the same lock")
			},
		}),
	)
}

// siteChange describes one of the commands that change the sites.
type siteChange struct {
	name, args, options, help, long string
	flags                           func(*flag.FlagSet)
	// outcome judges a status in which the site waits for nothing. It returns what the change has achieved, or an
	// error if another change has overruled it.
	outcome func(s report.Status, args []string) (string, error)
	// isOneStep: the change is complete once the nodes know of it. What its site waits for is then another change.
	isOneStep bool
}

func (a commands) siteChangeCommand(c siteChange) *ffcli.Command {
	var yes bool
	var wait time.Duration
	command, node := nodeCommand("site "+c.name, c.args+c.options+" [-a HOST:PORT] --yes", c.help)
	command.Name, command.LongHelp = c.name, c.long
	fs := command.FlagSet
	fs.BoolVar(&yes, "yes", false, "do it")
	fs.DurationVar(&wait, "wait", 24*time.Hour, "`DURATION` how long to wait for the change; it continues\nafter that")
	if c.flags != nil {
		c.flags(fs)
	}
	command.Exec = func(ctx context.Context, args []string) error {
		args, err := parseInterspersed(fs, args)
		if err != nil {
			return err
		}
		if len(args) != len(strings.Fields(c.args)) {
			return fmt.Errorf("the arguments must be: dynaring cluster site %s %s", c.name, c.args)
		}
		t, err := node.Target()
		if err != nil {
			return err
		}
		words := c.words(fs, args)
		if !yes {
			words = append(words, "PLAN")
		}
		switch err := a.requestSiteChange(ctx, t, words); {
		case err != nil:
			return err
		case !yes:
			return errNotConfirmed
		case wait <= 0:
			fmt.Fprintln(a.Stdout, "begun: dynaring cluster status"+t.Args()+" shows how far it is")
			return nil
		}
		return a.awaitSiteChange(ctx, t, c, args, time.Now().Add(wait))
	}
	return command
}

// words returns the change as a command. The site is the last of args.
func (c siteChange) words(fs *flag.FlagSet, args []string) []any {
	words := []any{"DCLUSTER", "SITE", strings.ToUpper(c.name), args[len(args)-1]}
	if len(args) > 1 {
		words = append(words, "DATABASES", args[0])
	}
	return append(words, optionWords(fs)...)
}

// requestSiteChange sends a change, and prints what follows from it.
func (a commands) requestSiteChange(ctx context.Context, t connect.Target, words []any) error {
	client := t.Client(adminTimeout)
	defer client.Close()
	text, err := client.Do(ctx, words...).Text()
	if redis.HasErrorPrefix(err, "unknown subcommand") {
		return fmt.Errorf("%s runs a release without sites: upgrade all nodes first", t)
	} else if err != nil {
		return t.Explain(err)
	}
	statusPrinter{w: a.Stdout, width: terminalWidth(a.Stdout)}.printWrapped("", text)
	return nil
}

// siteProgressEvery is how often a wait prints figures that change all the time.
const siteProgressEvery = 10 * time.Second

// awaitSiteChange waits until a change is complete, and all nodes that are up know that: until then, one
// of them could still refuse a client. An error ends only the wait, not the change.
func (a commands) awaitSiteChange(ctx context.Context, t connect.Target, c siteChange, args []string, until time.Time) error {
	var last report.Status
	var said []string
	saidAt := time.Now()
	for {
		s, err := refetchStatus(ctx, t, last, "")
		if err != nil {
			return fmt.Errorf("the change goes on, but %s does not answer: ask another node with dynaring cluster status: %w", t, err)
		}
		site, _ := s.Site(args[len(args)-1])
		if c.isOneStep {
			site.Waits = nil
		}
		lines := s.Progress(site)
		for _, o := range s.Sites {
			if len(site.Waits) == 0 && len(o.Unaware) > 0 {
				lines = append(lines, "waiting for "+strings.Join(o.Unaware, ", ")+" to learn of the change")
			}
		}
		if len(lines) == 0 {
			done, err := c.outcome(s, args)
			if err == nil {
				fmt.Fprintln(a.Stdout, "done: "+done)
			}
			return err
		}
		if len(site.Waits) > 0 && !slices.Equal(site.Waits, said) || time.Since(saidAt) >= siteProgressEvery {
			fmt.Fprintln(a.Stdout, strings.Join(lines, "\n"))
			said, saidAt = site.Waits, time.Now()
		}
		if last = s; !time.Now().Before(until) {
			return fmt.Errorf("the change is not complete yet, and goes on: see dynaring cluster status%s", t.Args())
		}
		if wakeup.Sleep(ctx, settledEvery) != nil {
			return ctx.Err()
		}
	}
}

func siteAdded(s report.Status, args []string) (string, error) {
	if _, ok := s.Site(args[0]); !ok {
		return "", fmt.Errorf("site %s has been removed meanwhile: see dynaring cluster history", args[0])
	}
	if len(s.Sites) == 1 {
		return "the cluster's only site is called " + args[0], nil
	}
	return "site " + args[0] + " has all data, and serves clients", nil
}

func siteRemoved(s report.Status, args []string) (string, error) {
	if _, ok := s.Site(args[0]); ok {
		return "", fmt.Errorf("site %s stays, because another change has overruled this one: see dynaring cluster history", args[0])
	}
	return "site " + args[0] + " is removed", nil
}

func siteSuspended(s report.Status, args []string) (string, error) {
	if site, _ := s.Site(args[0]); !site.Held {
		return "", fmt.Errorf("site %s has been resumed or removed meanwhile: see dynaring cluster history", args[0])
	}
	return "all nodes that are up have suspended site " + args[0], nil
}

// siteResumed cannot judge by the site's state: it is suspended again if it does not answer, or if this site is suspended too.
func siteResumed(_ report.Status, args []string) (string, error) {
	return "all nodes that are up have resumed site " + args[0], nil
}

func homeMoved(s report.Status, args []string) (string, error) {
	databases, home := args[0], args[1]
	none := strings.EqualFold(home, "none")
	asked, _ := maxdata.ParseDatabases(databases) // the node has accepted them
	for db := range math.MaxUint8 + 1 {
		if is := homeOf(s, uint8(db)); asked.Contains(uint8(db)) && is != home && (is != "" || !none) {
			return "", fmt.Errorf("another change has overruled this one for database %d: see dynaring cluster history", db)
		}
	}
	if none {
		return "every site writes databases " + databases, nil
	}
	return "only site " + home + " writes databases " + databases, nil
}

// homeOf returns the home of a database; "" if it has none.
func homeOf(s report.Status, db uint8) string {
	for _, site := range s.Sites {
		if homes, err := maxdata.ParseDatabases(site.Homes); err == nil && site.Homes != "" && homes.Contains(db) {
			return site.Name
		}
	}
	return ""
}
