package collectioncmd

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// This file has the union, intersection and difference of sorted sets. Operands may also be
// plain sets, whose members have the score 1.

var zSetAlgebraCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "zunion", Group: "sorted-set", Since: "6.2.0", Arity: -3, Flags: "readonly",
			Syntax:  "numkeys:int key... [WEIGHTS weight:int...] [AGGREGATE aggregate=(SUM | MIN | MAX)] [WITHSCORES]",
			Keys:    spec.Keys{spec.CountedKeys(1, "RO access")},
			Summary: "Merge sets, combining their scores", Cost: spec.ValueSize,
		},
		Kind: version.SortedSet, NeedsAll: true, Parse: parseZCombine, MultiHandler: zCombine,
	},
	{
		Spec: spec.Spec{
			Name: "zunionstore", Group: "sorted-set", Since: "2.0.0", Arity: -4, Flags: "write denyoom",
			Syntax: "destination:key numkeys:int key... [WEIGHTS weight:int...] " +
				"[AGGREGATE aggregate=(SUM | MIN | MAX)]",
			Keys:    spec.Keys{spec.Key(1, "OW update"), spec.CountedKeys(2, "RO access")},
			Summary: "Save the result of ZUNION", Cost: spec.ValueSize,
		},
		Class: command.RMW, Kind: version.SortedSet, NeedsAll: true, Replaces: command.FirstKey, Parse: parseZCombine,
		MultiHandler: zCombineInto,
	},
	{
		Spec: spec.Spec{
			Name: "zinter", Group: "sorted-set", Since: "6.2.0", Arity: -3, Flags: "readonly",
			Syntax:  "numkeys:int key... [WEIGHTS weight:int...] [AGGREGATE aggregate=(SUM | MIN | MAX)] [WITHSCORES]",
			Keys:    spec.Keys{spec.CountedKeys(1, "RO access")},
			Summary: "List common members, combining their scores", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the smallest",
		},
		Kind: version.SortedSet, LoadsOperands: true, Parse: parseZCombine, MultiHandler: zCombine,
	},
	{
		Spec: spec.Spec{
			Name: "zinterstore", Group: "sorted-set", Since: "2.0.0", Arity: -4, Flags: "write denyoom",
			Syntax: "destination:key numkeys:int key... [WEIGHTS weight:int...] " +
				"[AGGREGATE aggregate=(SUM | MIN | MAX)]",
			Keys:    spec.Keys{spec.Key(1, "OW update"), spec.CountedKeys(2, "RO access")},
			Summary: "Save the result of ZINTER", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the smallest",
		},
		Class: command.RMW, Kind: version.SortedSet, LoadsOperands: true, Replaces: command.FirstKey, Parse: parseZCombine,
		MultiHandler: zCombineInto,
	},
	{
		Spec: spec.Spec{
			Name: "zintercard", Group: "sorted-set", Since: "7.0.0", Arity: -3, Flags: "readonly",
			Syntax:  "numkeys:int key... [LIMIT limit:int]",
			Keys:    spec.Keys{spec.CountedKeys(1, "RO access")},
			Summary: "Count the members common to all sets", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the smallest, and LIMIT ends the search",
		},
		Kind: version.SortedSet, LoadsOperands: true, Parse: parseZInterCard, MultiHandler: zInterCard,
	},
	{
		Spec: spec.Spec{
			Name: "zdiff", Group: "sorted-set", Since: "6.2.0", Arity: -3, Flags: "readonly",
			Syntax:  "numkeys:int key... [WITHSCORES]",
			Keys:    spec.Keys{spec.CountedKeys(1, "RO access")},
			Summary: "List the members found only in the first set", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the first",
		},
		Kind: version.SortedSet, LoadsOperands: true, Parse: parseZCombine, MultiHandler: zCombine,
	},
	{
		Spec: spec.Spec{
			Name: "zdiffstore", Group: "sorted-set", Since: "6.2.0", Arity: -4, Flags: "write denyoom",
			Syntax:  "destination:key numkeys:int key...",
			Keys:    spec.Keys{spec.Key(1, "OW update"), spec.CountedKeys(2, "RO access")},
			Summary: "Save the result of ZDIFF", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the first",
		},
		Class: command.RMW, Kind: version.SortedSet, LoadsOperands: true, Replaces: command.FirstKey, Parse: parseZCombine,
		MultiHandler: zCombineInto,
	},
}

const errWeight = command.Fault("ERR weight value is not a float")

// combination is what a command's name implies.
type combination struct {
	op     *operation
	weighs bool // scores are weighted and aggregated; otherwise the first set's score stays
	unites bool // members need not be in all sets
	stores bool // the first argument is a destination key
	counts bool // only the number of members is needed
}

var combinations = map[string]combination{
	"zunion":      {op: union, weighs: true, unites: true},
	"zunionstore": {op: union, weighs: true, unites: true, stores: true},
	"zinter":      {op: intersection, weighs: true},
	"zinterstore": {op: intersection, weighs: true, stores: true},
	"zintercard":  {op: intersection, counts: true},
	"zdiff":       {op: difference},
	"zdiffstore":  {op: difference, stores: true},
}

// combineArgs is a combination with the client's options.
type combineArgs struct {
	combination
	weights    []float64 // of each key
	aggregate  int       // an index in aggregates
	withScores bool
	limit      int64 // LIMIT; 0: none
}

var aggregates = []string{"SUM", "MIN", "MAX"}

// parseZCombine checks only the number of keys, because Redis reports a key's wrong type before
// errors in the options.
func parseZCombine(c *command.Call) error {
	args := combinedArgs(c)
	keys, err := command.ParseInt(args[0])
	switch {
	case err != nil:
		return err
	case keys < 1:
		return command.Fault(fmt.Sprintf("ERR at least 1 input key is needed for '%s' command", c.Name))
	case keys > int64(len(args)-1):
		return command.ErrSyntax
	}
	return nil
}

// combinedArgs returns the arguments from numkeys on.
func combinedArgs(c *command.Call) [][]byte {
	if combinations[c.Name].stores {
		return c.Args[2:]
	}
	return c.Args[1:]
}

func parseCombineArgs(c *command.Call) (o combineArgs, err error) {
	o.combination = combinations[c.Name]
	args := combinedArgs(c)
	n, _ := command.ParseInt(args[0]) // validated by Parse
	o.weights = slices.Repeat([]float64{1}, int(n))
	for args = args[1+n:]; len(args) > 0; args = args[1:] {
		switch arg := args[0]; {
		case o.weighs && len(args) > int(n) && command.Is(arg, "WEIGHTS"):
			for i := range o.weights {
				if o.weights[i], err = command.ParseScore(args[1+i]); err != nil {
					return o, errWeight
				}
			}
			args = args[n:]
		case o.weighs && len(args) > 1 && command.Is(arg, "AGGREGATE"):
			if o.aggregate = command.OneOf(args[1], aggregates...); o.aggregate < 0 {
				return o, command.ErrSyntax
			}
			args = args[1:]
		case !o.stores && !o.counts && command.Is(arg, "WITHSCORES"):
			o.withScores = true
		case o.counts && len(args) > 1 && command.Is(arg, "LIMIT"):
			if o.limit, err = command.ParseInt(args[1]); err != nil || o.limit < 0 {
				return o, errLimit
			}
			args = args[1:]
		default:
			return o, command.ErrSyntax
		}
	}
	return o, nil
}

// weighted is an input set and its weight.
type weighted struct {
	command.Operand
	weight float64
}

func (w *weighted) score(name []byte) (score float64, ok bool) {
	value, ok := w.Get(name)
	if score = 1; w.Kind == version.SortedSet {
		score, _ = zset.ParseScore(value)
	}
	return score * w.weight, ok
}

// combineSortedSets loads the keys from the n-th on, and returns the names in the result and
// the weighted operands. sets is nil if the handler has to return first
// ([command.MultiKey.Operands]).
func combineSortedSets(s *command.MultiKey, c *command.Call, n int) (o combineArgs, names iter.Seq[[]byte], sets []weighted, err error) {
	operands, ready := s.Operands(n, combinations[c.Name].op.driver, true)
	if !ready {
		return o, nil, nil, s.Err()
	}
	if o, err = parseCombineArgs(c); err != nil {
		return o, nil, nil, err
	}
	for i, v := range operands {
		sets = append(sets, weighted{v, o.weights[i]})
	}
	return o, o.op.members(operands), sets, nil
}

// members computes the scores of the named members, and sorts them. Like Redis, it aggregates
// from the smallest set to the largest, which affects rounding.
func (o *combineArgs) members(names iter.Seq[[]byte], sets []weighted) (out []zset.Member) {
	if o.weighs {
		slices.SortStableFunc(sets, func(a, b weighted) int { return cmp.Compare(a.Size, b.Size) })
	} else {
		sets = sets[:1]
	}
	for name := range names {
		m, found := zset.Member{Name: name}, false
		for i := range sets {
			score, ok := sets[i].score(name)
			switch {
			case !ok:
			case !found:
				m.Score, found = orZero(score), true
			default:
				m.Score = o.aggregateScores(m.Score, score)
			}
		}
		out = append(out, m)
	}
	zset.Sort(out)
	return out
}

// orZero maps NaN, such as an infinite score times 0, to 0.
func orZero(score float64) float64 {
	if math.IsNaN(score) {
		return 0
	}
	return score
}

// aggregateScores applies AGGREGATE to two scores.
func (o *combineArgs) aggregateScores(a, b float64) float64 {
	if o.unites {
		b = orZero(b)
	}
	switch how := aggregates[o.aggregate]; {
	case how == "SUM":
		return orZero(a + b)
	case how == "MIN" && b < a, how == "MAX" && b > a:
		return b
	}
	return a
}

// zCombine handles ZUNION, ZINTER and ZDIFF.
func zCombine(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	o, names, sets, err := combineSortedSets(s, c, 0)
	if sets == nil {
		return command.Reply{}, err
	}
	return membersReply(o.members(names, sets), o.withScores), nil
}

// zCombineInto handles ZUNIONSTORE, ZINTERSTORE and ZDIFFSTORE. The destination may have any
// type.
func zCombineInto(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	o, names, sets, err := combineSortedSets(s, c, 1)
	if sets == nil {
		return command.Reply{}, err
	}
	return storeMembers(s.Key(0), o.members(names, sets))
}

func parseZInterCard(c *command.Call) error {
	if err := parseZCombine(c); err != nil {
		return err
	}
	o, err := parseCombineArgs(c) // the handler reports the error
	c.Amount, c.Limited = o.limit, err == nil && o.limit > 0
	return nil
}

func zInterCard(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	if c.Limited && s.FindCommon(c.Amount, true) {
		return command.Int(c.Amount), nil
	}
	o, names, sets, err := combineSortedSets(s, c, 0)
	if sets == nil {
		return command.Reply{}, err
	}
	return countUpTo(o.limit, names), nil
}
