package regress

import (
	"context"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

const (
	// rowClients is a multiple of three and of five, so that each node has as many.
	rowClients = 15
	// rowRounds is how many further rounds a row has to be worse in. Among so many steps, chance alone would fill the usual ones.
	rowRounds = 2
)

// requests returns a scenario with a step for each row.
func requests(name string, nodes int, rows []suite.Row) scenario {
	s := scenario{name: name, nodes: nodes, ofSuite: true}
	for _, row := range rows {
		s.steps = append(s.steps, step{name: row.Name, row: &row})
	}
	return s
}

// quickRows are for a larger cluster, on which all rows would take minutes.
func quickRows(rows []suite.Row) []suite.Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r suite.Row) bool { return r.Slow || r.NeedsLargeKey() })
}

// requestsOf returns how many requests of a row a step sends. Fewer would drown in the noise.
func requestsOf(row suite.Row) int {
	switch {
	case row.Slow:
		return 16
	case row.ReadOnly:
		return 900 * min(row.Pipeline, 4)
	}
	return 180 * min(row.Pipeline, 4)
}

// prepareRow prepares a target for a row, and returns the work of its step. If the program refuses that, as an
// older one does that lacks a feature, all requests count as failed.
func prepareRow(ctx context.Context, target *suite.Target, row suite.Row) (func(context.Context, *system.Cluster) outcome, error) {
	sender, refused := target.Prepare(ctx, row)
	if refused == nil {
		refused = sender.Reset(ctx)
	}
	if refused != nil && !errors.As(refused, new(load.Refusal)) {
		return nil, refused
	}
	n := requestsOf(row)
	return func(ctx context.Context, _ *system.Cluster) outcome {
		r, err := load.Result{}, refused
		if err == nil {
			r, err = sender.Send(ctx, n)
		}
		if err != nil {
			return outcome{make(load.Times, n), slices.Repeat([]error{err}, n)}
		}
		pipelines := (r.Failed + row.Pipeline - 1) / row.Pipeline
		return outcome{r.Times, slices.Repeat([]error{errors.New(r.Error)}, pipelines)}
	}, nil
}
