package blackbox

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	// roundPause lets two cores serve all clients at once.
	roundPause = 250 * time.Millisecond
	// steadyRounds is how many rounds in a row show that a client works. They use each of its keys.
	steadyRounds = 10
)

// TestLibraries runs the rows of the table in docs/reference/performance.md side by side, while nodes are
// killed, stopped and started. Each client has to recover, lose no acknowledged write, and then pass
// its driver's checks of features.
//
// At the long level, it runs all rows, also on five nodes and against Redis, restarts every node, and
// prints the table with new figures.
func TestLibraries(t *testing.T) {
	t.Parallel()
	schedule(t, alone)
	only := regexp.MustCompile(os.Getenv("DYNARING_TEST_LIBRARIES"))
	table := slices.DeleteFunc(readLibraryTable(t), func(r *libraryRow) bool { return !only.MatchString(r.Name) })
	if len(table) == 0 {
		t.Fatalf("no row matches %q", only)
	}
	if !testenv.IsLong() || testenv.Race {
		table = slices.DeleteFunc(table, func(r *libraryRow) bool { return !r.inCI() })
		drivers := buildDrivers(t, table)
		(&trial{fleet: startNodeFleet(t, 3)}).run(table, drivers)
		return
	}
	drivers := buildDrivers(t, table)
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			(&trial{fleet: startNodeFleet(t, nodes, "--timeout", "500ms"), strict: true}).run(table, drivers)
		})
	}
	t.Run("Redis", func(t *testing.T) { (&trial{fleet: startRedisFleet(t), strict: true}).run(table, drivers) })
	fmt.Print(table)
}

// trial puts clients through the faults of one fleet.
type trial struct {
	*fleet
	// strict says that all machines restart, and that one wrong result fails the test. Otherwise only a
	// lasting one does: on starved nodes, the guarantees of a frozen node apply, and caches can lag.
	strict bool

	patience time.Duration // for a client
	load     *load
	home     int          // the machine of the clients in plain mode, which is not killed
	apps     sentinelApps // those that still work
}

func (r *trial) run(table libraryTable, drivers map[string]driver) {
	victim := r.master()
	r.home = (victim + 1) % len(r.machines)
	r.load = newLoad(r.t, nil, loadLongest, nil) // for its clock
	r.patience = 3 * waitTimeout                 // outlasts a starved JVM's start, and Lettuce's default time-out
	r.startApps(table, drivers, victim)
	r.awaitApps("at first", r.apps)
	if r.control {
		r.patience = waitTimeout / 2 // with Redis, some never recover
	}

	killed := r.outage(victim, "killed", machine.kill)
	first := r.master()
	stopped := r.outage(first, "stopped", machine.terminate)
	for i := range r.machines {
		if r.strict && i != first {
			for name, pause := range r.outage(i, "stopped", machine.terminate) {
				stopped[name] = max(stopped[name], pause)
			}
		}
	}
	for _, a := range r.apps {
		if wrong := a.printed("wrong", 0); wrong != nil {
			r.report(r.strict, "%s has %d wrong results, first at %v", a.name, len(wrong), wrong[0])
		}
		if !r.control { // Redis replicates asynchronously
			a.wantNothingLost(r.machines[0].(*server))
		}
	}
	for _, a := range r.apps {
		if !drivers[a.row.Library].checksFeatures {
			a.kill() // frees the cores
		}
	}
	for _, a := range r.apps { // one at a time, and last, because they flush
		if drivers[a.row.Library].checksFeatures {
			r.checkFeatures(a)
		}
	}
	for _, row := range table {
		row.addFigures(r.control, killed[row.Name], stopped[row.Name])
	}
}

// report fails the test, or only logs. What happens with Redis is no fault of ours.
func (r *trial) report(fails bool, format string, args ...any) {
	r.t.Helper()
	r.t.Logf(format, args...)
	if fails && !r.control {
		r.t.Fail()
	}
}

// startApps starts a client for each row. Its first address and its first key are the victim's.
func (r *trial) startApps(table libraryTable, drivers map[string]driver, victim int) {
	nodes := map[string][]sentinelAddr{
		"plain":    r.addrs(r.home, r.plainOffset)[:1],
		"Sentinel": r.addrs(victim, launch.SentinelOffset),
		"cluster":  r.addrs(victim, launch.ClusterOffset),
	}
	tags := r.hashTags(nodes["cluster"], len(table)) // a script would hold up the other clients of its slot
	var processes [][]clientRow
	for i, each := range table {
		if r.control && each.Mode == "plain" && each.Variant != "" {
			continue // a lone Redis has no replicas
		}
		row := each.clientRow
		row.Nodes = nodes[row.Mode]
		for _, ofMaster := range tags {
			row.Keys = append(row.Keys, ofMaster[i]+row.Name)
		}
		if d, last := drivers[row.Library], len(processes)-1; d.shared && last >= 0 && d.language == drivers[processes[last][0].Library].language {
			processes[last] = append(processes[last], row)
		} else {
			processes = append(processes, []clientRow{row})
		}
	}
	for i, rows := range processes {
		library := drivers[rows[0].Library].sentinelLibrary
		process := startAppProcess(r.load, nil, library.command, sentinelSettings{Sentinels: nodes["Sentinel"], Key: rows[0].Name, Rows: rows, Pause: roundPause.Milliseconds()})
		for _, row := range rows {
			library.name = row.Name
			r.apps = append(r.apps, &sentinelApp{library, r.load, row, process})
		}
		if i == 0 { // the JVM needs the cores
			r.awaitApps("after its start", r.apps)
		}
	}
}

// outage ends a machine until the clients have recovered, and then starts it again. It returns their
// times to recover, by name.
func (r *trial) outage(i int, how string, end func(machine)) map[string]time.Duration {
	start := r.load.h.since()
	end(r.machines[i])
	served := slices.DeleteFunc(slices.Clone(r.apps), func(a *sentinelApp) bool { return a.row.Mode == "plain" && i == r.home })
	times := map[string]time.Duration{}
	for _, a := range r.awaitApps(fmt.Sprintf("while n%d is %s", i+1, how), served) {
		times[a.name] = a.recoveryTime(start)
		if !r.control && times[a.name] > failoverTime/2 {
			r.t.Logf("%s took %v: %.300s", a.name, times[a.name].Round(time.Millisecond), fmt.Sprint(a.printed("failed", start)))
		}
	}
	r.machines[i].start()
	r.awaitWhole()
	r.awaitApps(fmt.Sprintf("after n%d has returned", i+1), r.apps)
	return times
}

// awaitApps waits until some clients work steadily, and returns those that do. The others leave the trial.
func (r *trial) awaitApps(when string, apps sentinelApps) (steady sentinelApps) {
	now, waiting := r.load.h.since(), slices.Clone(apps)
	r.t.Logf("%v: %s", now.Round(time.Millisecond), when)
	_ = r.poll().Until(r.t.Context(), func() error {
		if waiting = slices.DeleteFunc(waiting, func(a *sentinelApp) bool { return a.steadySince(now) }); len(waiting) > 0 {
			return errors.New("some do not work")
		}
		return nil
	})
	for _, a := range waiting {
		r.report(true, "%s does not work %s:\n%s", a.name, when, a.complaints())
	}
	broken := func(a *sentinelApp) bool { return slices.Contains(waiting, a) }
	steady = slices.DeleteFunc(slices.Clone(apps), broken)
	r.apps = slices.DeleteFunc(r.apps, broken)
	return steady
}

func (r *trial) poll() launch.Poll {
	return launch.Poll{Limit: r.patience, MinPause: pollMost, MaxPause: pollMost}
}

// checkFeatures writes the client's name to its driver, which answers "checked ok", "checked wrong
// REASON" or "checked failed REASON". A failure is retried: a pool can still have broken connections.
func (r *trial) checkFeatures(a *sentinelApp) {
	err := r.poll().Until(r.t.Context(), func() error {
		asked := r.load.h.since()
		fmt.Fprintln(a.input, a.name)
		if err := r.poll().Until(r.t.Context(), func() error {
			if a.printed("checked", asked) == nil {
				return errors.New("the driver does not answer")
			}
			return nil
		}); err != nil {
			return err
		}
		switch answer := a.printed("checked", asked)[0].rest; {
		case strings.HasPrefix(answer, "wrong") && r.strict:
			r.report(true, "the features of %s: %s", a.name, answer)
		case answer != "ok":
			return errors.New(answer)
		}
		return nil
	})
	if err != nil {
		r.report(true, "the features of %s: %v", a.name, err)
	}
}

// round returns the N of "acked N".
func (p printedLine) round() int {
	n, _ := strconv.Atoi(p.rest)
	return n
}

// steadySince reports whether the last steadyRounds have all succeeded, after a given time.
func (a *sentinelApp) steadySince(since time.Duration) bool {
	acked := a.printed("acked", since)
	last := len(acked) - 1
	return last >= steadyRounds && acked[last].round()-acked[last-steadyRounds].round() == steadyRounds &&
		(a.blocks == 0 || len(a.printed("done", since)) >= steadyRounds)
}

// recoveryTime returns the longest pause from a time on, or the time from before the first failed
// or slow round until after the last if that is longer: a cluster client goes on with its other keys.
func (a *sentinelApp) recoveryTime(since time.Duration) (longest time.Duration) {
	const slow = time.Second
	for _, kind := range a.progress() {
		var failingSince time.Duration
		lines := a.printed(kind, 0)
		for i := 1; i < len(lines); i++ {
			from := max(since, lines[i-1].at)
			failed := kind == "acked" && lines[i].round() != lines[i-1].round()+1
			if failed && lines[i].at > since || lines[i].at-from > slow {
				failingSince = cmp.Or(failingSince, from)
				from = failingSince
			}
			longest = max(longest, lines[i].at-from)
		}
	}
	return longest
}
