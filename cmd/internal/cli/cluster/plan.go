package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/resp/script/untagged"
	"github.com/dynaring/dynaring/storage/bytesize"
)

// planCommand shows what a membership change would do.
func (a commands) planCommand() *ffcli.Command {
	var weights, zones []string
	var force bool
	c, node := nodeCommand("plan", "join|leave NAME..., remove|set NAME, or replace OLD NEW [-a HOST:PORT]",
		"Show what a change of the members would move, and change nothing.")
	fs := c.FlagSet
	c.Options = readsEnvironmentItself
	c.LongHelp = `With several nodes to join, give --weight and --zone once for all, or once for each:
  dynaring cluster plan join n4 --zone a n5 --zone b`
	fs.Func("weight", "`NUMBER` with join and set: its share of the data, relative to the other nodes", func(s string) error {
		weights = append(weights, strings.TrimSpace(s))
		return new(countFlag).Set(s)
	})
	fs.Func("zone", "`NAME` with join and set: its failure domain", func(s string) error {
		zones = append(zones, s)
		return nil
	})
	fs.BoolVar(&force, "force", false, "with leave and remove: even if fewer than N nodes remain")
	c.Exec = func(ctx context.Context, args []string) error {
		if err := readEnvironment(fs); err != nil {
			return err
		}
		names, err := parseInterspersed(fs, args)
		if err != nil {
			return err
		}
		words, err := planWords(names, weights, zones)
		if err != nil {
			return err
		}
		if force {
			words = append(words, "FORCE")
		}
		t, err := node.Target()
		if err != nil {
			return err
		}
		client := t.Client(changeTimeout)
		defer client.Close()
		if err := a.plan(ctx, client, words); redis.HasErrorPrefix(err, "syntax error") {
			return fmt.Errorf("%w. The usage is: %s", t.Explain(err), c.ShortUsage)
		} else if err != nil {
			return t.Explain(err)
		}
		fmt.Fprintln(a.Stdout, "Nothing was changed.")
		return nil
	}
	return c
}

// planWords returns the arguments of DCLUSTER PLAN for a change and its names, with the values of
// --weight and --zone.
func planWords(args, weights, zones []string) (words []any, _ error) {
	if len(args) < 2 {
		return nil, errors.New("say what to plan, as in: dynaring cluster plan leave n2")
	}
	changes := [][]string{args[1:]}
	isKeyword := func(word string) bool {
		return slices.Contains([]string{"WEIGHT", "ZONE", "FORCE", "CANCEL"}, strings.ToUpper(word))
	}
	if (strings.EqualFold(args[0], "join") || strings.EqualFold(args[0], "leave")) && !slices.ContainsFunc(args[2:], isKeyword) {
		changes = slices.Collect(slices.Chunk(args[1:], 1))
	}
	for i, change := range changes {
		words = append(words, args[0])
		for _, word := range change {
			words = append(words, word)
		}
		for _, option := range []struct {
			name   string
			values []string
		}{{"weight", weights}, {"zone", zones}} {
			switch n := len(option.values); {
			case n == 0:
			case n == 1 || len(changes) == 1:
				words = append(words, strings.ToUpper(option.name), option.values[n-1])
			case n == len(changes):
				words = append(words, strings.ToUpper(option.name), option.values[i])
			default:
				return nil, fmt.Errorf("--%s is given %d times for %d nodes: give it once for all, or once for each", option.name, n, len(changes))
			}
		}
	}
	return words, nil
}

// optionWords returns the flags of a change that were given, as arguments of DCLUSTER.
func optionWords(fs *flag.FlagSet) (words []any) {
	fs.Visit(func(f *flag.Flag) {
		switch {
		case slices.Contains([]string{"weight", "zone", "this", "nodes", "home"}, f.Name):
			words = append(words, strings.ToUpper(f.Name), f.Value.String())
		case f.Name == "force" && f.Value.String() == "true":
			words = append(words, "FORCE")
		}
	})
	return words
}

// parseInterspersed parses flags that may follow positional arguments, and returns those
// arguments.
func parseInterspersed(fs *flag.FlagSet, args []string) (words []string, err error) {
	for len(args) > 0 {
		if strings.Contains(args[0], "://") { // a node's error would quote its password
			return nil, errors.New("give a URL with -a, and a member by its name")
		}
		words = append(words, args[0])
		if err := fs.Parse(args[1:]); err != nil {
			return nil, err
		}
		args = fs.Args()
	}
	return words, nil
}

// plan prints what a change would do. words are the change as arguments of DCLUSTER.
func (a commands) plan(ctx context.Context, client *redis.Client, words []any) error {
	plan, err := fetchPlan(ctx, client, words)
	if err != nil {
		return err
	}
	return printPlan(a.Stdout, plan)
}

func fetchPlan(ctx context.Context, client *redis.Client, words []any) (report.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	reply, err := client.Do(ctx, append([]any{"DCLUSTER", "PLAN"}, words...)...).Result()
	if err != nil {
		return nil, err
	}
	return report.ParseRecord(reply)
}

// fullDisks returns the members whose disks a plan would fill, as text; "" if there are none.
func fullDisks(plan report.Record) string { return strings.Join(plan.Texts("full"), ", ") }

// printPlan prints the resulting ownership, the transfers, and their estimated size and
// duration.
func printPlan(w io.Writer, plan report.Record) error {
	moves := 0
	for _, part := range []string{"members", "moves"} {
		rows, err := report.ParseRecords(plan.Value(part))
		if err != nil {
			return err
		}
		if part == "moves" {
			if moves = len(rows); moves == 0 {
				continue
			}
		}
		for _, row := range rows {
			for i, p := range row {
				switch {
				case p.Key != "bytes" && !strings.HasPrefix(p.Key, "disk-"):
				case row.Text(p.Key) == report.Unknown:
					row[i].Value = ""
				default:
					row[i].Value = bytesize.Format(row.Number(p.Key))
				}
			}
		}
		if err := table(w, rows); err != nil {
			return err
		}
		fmt.Fprintln(w)
	}
	takes := ""
	switch least := plan.Duration("ms"); {
	case plan.Text("ms") == report.Unknown:
	case least < time.Second:
		takes = ", in less than a second"
	default:
		takes = fmt.Sprintf(", in %v at least, at the current rate of background work", least.Round(time.Second))
	}
	switch bytes := plan.Number("bytes"); {
	case moves == 0:
		fmt.Fprintln(w, "Nothing would move.")
	case bytes == 0:
		fmt.Fprintln(w, "There is no data yet that would move.")
	default:
		fmt.Fprintf(w, "About %s would move%s.\n", bytesize.Format(bytes), takes)
	}
	if plan.Text("estimate") != "" {
		fmt.Fprintln(w, "This is an estimate: the new node's tokens are drawn when it joins.")
	}
	fmt.Fprintf(w, "The fullest node would own %s times the mean of its weight (now %s).\n", plan.Text("balance-then"), plan.Text("balance-now"))
	if now, then := plan.Text("zones-now"), plan.Text("zones-then"); now != "1" || then != "1" {
		fmt.Fprintf(w, "Every key would be in %s or more (now %s).\n", report.Plural(int(plan.Number("zones-then")), "zone"), now)
	}
	if full := fullDisks(plan); full != "" {
		fmt.Fprintf(w, "WARNING: the disk would be full at %s. Make room first, or the change needs --force.\n", full)
	}
	for _, keys := range plan.Texts("untagged") {
		fmt.Fprintf(w, "WARNING: a hot script on %s would have to call keys of other nodes, which makes it very slow. First %s.\n", keys, untagged.Cure)
	}
	return nil
}
