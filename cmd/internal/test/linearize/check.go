package linearize

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	searchLimit  = time.Minute
	shrinkLimit  = 2 * time.Second // for all searches that minimize one history
	maxMinimized = 8               // histories, of which the shortest is shown
	maxListed    = 5               // errors, and slow replies
)

var (
	errNoOrder   = errors.New("not linearizable")
	errSlow      = errors.New("slow replies")
	errUndecided = errors.New("the search for an order has timed out")
	errNoRace    = errors.New("nothing was judged: no write has overlapped with a request of another client")
)

// Check returns nil if all histories are linearizable, only the failing server has given errors or slow replies, and clients
// did race. It needs real time, so it must run outside a synctest bubble.
func Check(histories []*History) error { return checkWithin(histories, searchLimit) }

func checkWithin(histories []*History, limit time.Duration) error {
	var undecided error
	var failed, slow []error
	var illegal [][]operation
	raced := false
	for _, h := range histories {
		ops := slices.Concat(h.ops[:]...)
		failed, slow = append(failed, h.errs[:]...), append(slow, findSlow(ops)...)
		raced = raced || hasRace(ops)
		switch search(ops, limit) {
		case porcupine.Illegal:
			illegal = append(illegal, ops)
		case porcupine.Unknown:
			undecided = errUndecided
		}
	}
	failure := errors.Join(listSome(errors.New("unexpected errors"), failed), listSome(errSlow, slow), undecided)
	if n := len(illegal); n > 0 {
		shortest := slices.MinFunc(each(illegal[:min(n, maxMinimized)], minimize), func(a, b []operation) int { return len(a) - len(b) })
		return errors.Join(failure, fmt.Errorf("%d of %d histories are %w, such as this one, in which no order explains the reply marked !\n%s",
			n, len(histories), errNoOrder, describe(shortest)))
	}
	if !raced {
		return cmp.Or(failure, errNoRace)
	}
	return failure
}

func findSlow(ops []operation) (slow []error) {
	for _, op := range ops {
		if limit := op.target.LongestWait; limit > 0 && op.wait() > limit && op.server != op.target.Failing {
			slow = append(slow, fmt.Errorf("%s has waited %v", op.describeCall(), op.wait().Round(time.Millisecond)))
		}
	}
	return slow
}

// listSome returns the number of the errors that are not nil, with the first of them.
func listSome(kind error, errs []error) error {
	if errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("%d %w, such as\n%w", len(errs), kind, errors.Join(errs[:min(len(errs), maxListed)]...))
}

func hasRace(ops []operation) bool {
	return slices.ContainsFunc(ops, func(a operation) bool {
		return a.mayWrite() && slices.ContainsFunc(ops, func(b operation) bool {
			return a.client != b.client && a.sent.tick < b.answered.tick && b.sent.tick < a.answered.tick
		})
	})
}

func search(ops []operation, limit time.Duration) porcupine.CheckResult {
	history := []porcupine.Operation{{Input: historyEnd, Call: math.MaxInt64 - 1, Return: math.MaxInt64 - 1}}
	for _, op := range ops {
		returns := op.answered.tick
		if op.err != nil {
			returns = math.MaxInt64 // reads may miss it for any time
		}
		history = append(history, porcupine.Operation{Input: &op, Call: op.sent.tick, Return: returns})
	}
	return porcupine.CheckOperationsTimeout(model, history, limit)
}

// minimize cuts a history after the first reply that no order explains, and drops the reads that are not
// needed to show that. Earlier writes all stay: without one, even a correct history may have no order.
func minimize(all []operation) []operation {
	deadline := time.Now().Add(shrinkLimit)
	illegal := func(ops []operation) bool {
		left := time.Until(deadline)
		return left > 0 && search(ops, left) == porcupine.Illegal
	}
	slices.SortFunc(all, func(a, b operation) int { return cmp.Compare(a.answered.tick, b.answered.tick) })
	cutAfter := func(last int) (ops []operation) {
		for i, op := range all {
			if op.pending = i > last; op.sent.tick < all[last].answered.tick {
				ops = append(ops, op)
			}
		}
		return ops
	}
	ops := cutAfter(sort.Search(len(all)-1, func(last int) bool { return illegal(cutAfter(last)) }))
	for i := len(ops) - 1; i >= 0; i-- {
		if rest := slices.Concat(ops[:i], ops[i+1:]); !ops[i].mayWrite() && ops[i].pipeline == 1 && illegal(rest) {
			ops = rest
		}
	}
	return ops
}

func describe(ops []operation) string {
	var last int64
	for _, op := range ops {
		if !op.pending {
			last = max(last, op.answered.tick)
		}
	}
	slices.SortStableFunc(ops, func(a, b operation) int { return cmp.Compare(a.sent.tick, b.sent.tick) })
	return strings.Join(each(ops, func(op operation) string {
		mark := " "
		if op.answered.tick == last {
			mark = "!"
		}
		reply := cmp.Or(strings.Join(op.replies, " & "), "aborted")
		if op.err != nil {
			reply = op.err.Error()
		}
		return fmt.Sprintf("%s %s = %s", mark, op.describeCall(), abbreviate(reply))
	}), "\n")
}

func (op operation) describeCall() string {
	return fmt.Sprintf("%8.2f to %8.2f ms, client %d at %s: %s", 1000*op.sent.time.Seconds(), 1000*op.answered.time.Seconds(),
		op.client, op.server, abbreviate(op.String()))
}

// padding matches a run of the arguments of $pad.
var padding = regexp.MustCompile(`(777\d{4})(?: 777\d{4}){3,}`)

func abbreviate(text string) string { return padding.ReplaceAllString(text, "$1…") }
