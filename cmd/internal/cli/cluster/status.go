package cluster

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// status is a node's answer to DCLUSTER STATUS.
type status struct {
	connection   string // the flags by which a printed command reaches that node
	about        []pair
	members      [][]pair
	incompatible []any // messages about members that cannot work together
	backups      []any // messages about backups that fail
}

// These entries of a status hold lists; the others are about the node that
// answered and its cluster.
const (
	membersKey      = "members"
	incompatibleKey = "apart"
	backupsKey      = "backup-problems"
)

func fetchStatus(ctx context.Context, client *redis.Client) (status, error) {
	reply, err := client.Do(ctx, "DCLUSTER", "STATUS").Result()
	if err != nil {
		return status{}, err
	}
	entries, err := pairs(reply)
	if err != nil {
		return status{}, err
	}
	var s status
	for _, p := range entries {
		switch p.key {
		case membersKey:
			if s.members, err = records(p.value); err != nil {
				return status{}, err
			}
		case incompatibleKey:
			s.incompatible, _ = p.value.([]any)
		case backupsKey:
			s.backups, _ = p.value.([]any)
		default:
			s.about = append(s.about, p)
		}
	}
	return s, nil
}

// CheckServing returns nil if the node t sees at least the given number of members up, none of
// them a pending owner. With 0, it checks only that the node belongs to a cluster.
func CheckServing(ctx context.Context, t connect.Target, members int) error {
	client := t.Client(adminTimeout) // a new client: an old one remembers a refused connection for a second
	defer client.Close()
	s, err := fetchStatus(ctx, client)
	if err != nil || members == 0 {
		return err
	}
	return s.serving(members)
}

// serving returns nil if at least want members are up, and none is a pending owner; else an
// error that says what is missing.
func (s status) serving(want int) error {
	if len(s.members) < want {
		return fmt.Errorf("knows %d of %d members", len(s.members), want)
	}
	up := 0
	for _, m := range s.members {
		if get(m, "state") != "up" {
			continue
		}
		up++
		if pending := get(m, "coming"); pending != "" && pending != "0" {
			return fmt.Errorf("%s has yet to take over %s slots", get(m, "name"), pending)
		}
	}
	if up < want {
		return fmt.Errorf("sees %d of %d members up", up, want)
	}
	return nil
}

const (
	// statusEvery is how often `status --watch` asks.
	statusEvery = time.Second
	// startTime is how long `status --watch` gives nodes to start.
	startTime = 5 * time.Second
)

func (a commands) statusCommand() *ffcli.Command {
	var watch bool
	c, node := nodeCommand("status", "[-a HOST:PORT] [--watch]", "Say whether all is well and what to do, and show the members.")
	c.FlagSet.BoolVar(&watch, "watch", false, "while data moves, show how far it is, every second")
	c.LongHelp = `The first line says whether all is well, and if not, what to do. So does the exit
code:
  0  all is well
  1  the node could not be asked
  2  nothing to do but wait: data is on its way to where it belongs
  3  something is to be done`
	c.Exec = withTarget(node, func(ctx context.Context, t connect.Target) error {
		if watch {
			return a.watchStatus(ctx, t)
		}
		v, err := a.showStatus(ctx, t, false)
		return v.outcome(t.Explain(err))
	})
	return c
}

// watchStatus shows a status every second until there is nothing to wait for. If a node is
// down or does not answer, it waits for startTime, as the node may just be starting.
func (a commands) watchStatus(ctx context.Context, t connect.Target) error {
	var trouble time.Time // since when action seems needed; zero: it does not
	for {
		v, err := a.showStatus(ctx, t, true)
		switch {
		case connect.IsDenied(err) || connect.IsTLSMismatch(err):
			return t.Explain(err)
		case err == nil && v == healthy:
			return nil
		case err == nil && v == converging:
			trouble = time.Time{}
		case trouble.IsZero():
			trouble = time.Now()
			if err != nil {
				fmt.Fprintf(a.Stdout, "Waiting for %s: %v\n", t, err)
			}
		case time.Since(trouble) >= startTime:
			return v.outcome(t.Explain(err))
		}
		select {
		case <-time.After(statusEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// showStatus fetches the status once and prints it: in full or, if brief, only the findings.
func (a commands) showStatus(ctx context.Context, t connect.Target, brief bool) (severity, error) {
	client := t.Client(adminTimeout) // a new client: an old one remembers a refused connection for a second
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	s, err := fetchStatus(ctx, client)
	if err != nil {
		return healthy, err
	}
	s.connection = t.Args()
	screen := isTerminal(a.Stdout)
	found := s.findings(screen)
	if brief && screen {
		fmt.Fprint(a.Stdout, clearScreen)
	}
	fmt.Fprintln(a.Stdout, s.headline(found))
	for _, f := range found[min(1, len(found)):] {
		fmt.Fprintln(a.Stdout, "  and: "+f.text)
	}
	for _, note := range s.tlsNotes() {
		fmt.Fprintln(a.Stdout, "  note: "+note)
	}
	v := found.severity()
	if brief {
		return v, nil
	}
	fmt.Fprintln(a.Stdout)
	return v, s.print(a.Stdout)
}

// clearScreen clears a terminal and moves the cursor to the top.
const clearScreen = "\x1b[H\x1b[2J"

// isTerminal reports whether w is a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// print prints the tables of a status.
func (s status) print(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 2, 2, ' ', 0)
	for _, p := range s.about {
		fmt.Fprintf(tw, "%s\t%s\n", p.key, text(p.value))
	}
	if err := tw.Flush(); err != nil {
		return err
	}
	for _, rows := range [][][]pair{s.memberRows(), s.convergenceRows(), s.reachabilityRows(), s.hintRows()} {
		if len(rows) == 0 {
			continue
		}
		fmt.Fprintln(w)
		if err := table(w, rows); err != nil {
			return err
		}
	}
	return nil
}

func (a commands) historyCommand() *ffcli.Command {
	c, node := nodeCommand("history", "[-a HOST:PORT]", "Show the membership history.")
	c.Exec = withTarget(node, func(ctx context.Context, t connect.Target) error {
		client := t.Client(adminTimeout)
		defer client.Close()
		ctx, cancel := context.WithTimeout(ctx, adminTimeout)
		defer cancel()
		return t.Explain(printHistory(ctx, client, a.Stdout))
	})
	return c
}

func printHistory(ctx context.Context, client *redis.Client, w io.Writer) error {
	reply, err := client.Do(ctx, "DCLUSTER", "HISTORY").Result()
	if err != nil {
		return err
	}
	events, err := records(reply)
	if err != nil {
		return err
	}
	for _, event := range events {
		for i, p := range event {
			if ms, err := strconv.ParseInt(text(p.value), 10, 64); p.key == "time" && err == nil {
				event[i].value = time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
			}
		}
	}
	return table(w, events)
}
