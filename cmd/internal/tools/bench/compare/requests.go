package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

const (
	// fiveNodes is a cluster in which a node has no replica of some keys.
	fiveNodes = 5
	// turnOverhead is about what a turn takes beyond its length, with its share of the fills.
	turnOverhead = 130 * time.Millisecond
	// endReserve is left for the slowest rows, which come last, and for stopping the systems.
	endReserve = 40 * time.Second
	minTurn    = 50 * time.Millisecond
)

// Requests measures each row of the suite, and ranks the rows by their processor time relative to Kvrocks.
// It fails, after printing the tables, if a request has failed.
func Requests(ctx context.Context, o measure.Options) error {
	commands, tools, err := suite.Choose(o.Rows)
	if err != nil {
		return err
	}
	if o.TLS, err = system.MakeCertificate(ctx, o); err != nil {
		return err
	}
	specs := dynaring(o, "")
	if o.Members == 0 {
		specs = append(specs, specs[0].WithMembers(fiveNodes))
	}
	specs = append(specs, system.Kvrocks(), system.ReplicatedRedis())
	r := &ranking{began: time.Now(), shortest: o.Turn}
	if err := r.measure(ctx, o, specs, tools, func(int) time.Duration { return o.Turn }); err != nil {
		return err
	}
	o.Port += len(specs) * system.Ports // for empty data directories
	err = r.measure(ctx, o, specs, commands, func(turns int) time.Duration { return fitTurn(o, time.Since(r.began), turns) })
	if len(r.rows) > 0 {
		r.print(os.Stdout, o)
	}
	return errors.Join(append(r.failures, err)...)
}

// fitTurn returns the length of a turn with which so many more of them end within o.Within.
func fitTurn(o measure.Options, spent time.Duration, turns int) time.Duration {
	if o.Within == 0 {
		return o.Turn
	}
	fits := (o.Within-endReserve-spent)/time.Duration(turns) - turnOverhead
	return min(o.Turn, max(fits, minTurn)).Truncate(time.Millisecond)
}

// measure adds some rows to the ranking, which it sends to new systems. turnFor is told how many turns are left.
func (r *ranking) measure(ctx context.Context, o measure.Options, specs []system.Spec, rows []suite.Row, turnFor func(turns int) time.Duration) (err error) {
	if len(rows) == 0 {
		return nil
	}
	systems, err := startSystems(ctx, o, specs)
	defer func() { nodesOf(systems).Stop() }()
	if err != nil {
		return err
	}
	r.systems = systems
	var targets []*suite.Target
	for _, s := range systems {
		t := suite.NewTarget(s, o)
		defer t.Close()
		targets = append(targets, t)
	}
	for i, request := range rows {
		paced := o
		paced.Turn = turnFor((len(rows) - i) * len(systems) * o.Rounds)
		r.shortest = min(r.shortest, paced.Turn)
		if request.Slow { // or much of a turn would be requests that end after it
			paced.Turn *= 2
		}
		row, err := measureRow(ctx, paced, targets, request)
		if stopped := cmp.Or(ctx.Err(), nodesOf(systems).CheckRunning()); stopped != nil {
			return stopped
		}
		if err != nil {
			r.failures = append(r.failures, fmt.Errorf("%s is not measured: %w", request.Name, err))
			continue
		}
		r.add(request, row)
		fmt.Fprintf(os.Stderr, "%v: %s\n", time.Since(r.began).Round(time.Second), strings.Join(r.cells(r.rows[len(r.rows)-1], false), " | "))
	}
	return nil
}

// measureRow returns the samples of a row. Another server than dynaring has none if it lacks what the row needs.
func measureRow(ctx context.Context, o measure.Options, targets []*suite.Target, request suite.Row) (row, error) {
	var able []*system.System
	var columns []int
	for i, t := range targets {
		sender, err := prepareSender(ctx, t, request)
		lacks := errors.As(err, new(load.Refusal)) || errors.Is(err, system.ErrNoInterface)
		if lacks && t.Program == "" {
			fmt.Fprintf(os.Stderr, "%s is left out of %s: %.200v\n", t.Name, request.Name, err)
			continue
		} else if err != nil {
			return row{}, fmt.Errorf("%s: %w", t.Name, err)
		}
		s := *t.System
		s.Loader = sender
		able, columns = append(able, &s), append(columns, i)
	}
	t := trial{Load: request.Load}
	taken, err := takeRounds(ctx, o, able, t)
	if err != nil {
		return row{}, err
	}
	all := row{name: request.Name, samples: make([][]sample, len(targets))}
	for i, column := range columns {
		all.samples[column] = taken.samples[i]
	}
	return all, writeProfiles(ctx, o, able, t)
}

// prepareSender prepares a target for a row. It sends one request to another server than dynaring, to see if that has its commands.
func prepareSender(ctx context.Context, t *suite.Target, request suite.Row) (suite.Sender, error) {
	sender, err := t.Prepare(ctx, request)
	if err != nil || t.Program != "" {
		return sender, err
	}
	if err := sender.Reset(ctx); err != nil {
		return nil, err
	}
	result, err := sender.Send(ctx, 1)
	if err == nil && result.Failed > 0 {
		err = load.Refusal(result.Error)
	}
	return sender, err
}
