package collectioncmd

import (
	"cmp"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has the multi-key set commands: SMOVE, and union, intersection and difference.

var setAlgebraCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "smove", Group: "set", Since: "1.0.0", Arity: 4, Flags: "write fast",
			Syntax:  "source:key destination:key member",
			Keys:    spec.Keys{spec.Key(1, "RW access delete"), spec.Key(2, "RW insert")},
			Summary: "Transfer a member between two sets", Cost: spec.Constant,
		},
		Class: command.RMW, Kind: version.Set, NeedsNames: secondName, MultiHandler: sMove,
		Event: command.EventsFromTo("srem", "sadd"), MayGrow: true,
		Compose: moveMember,
	},
	{
		Spec: spec.Spec{
			Name: "sinter", Group: "set", Since: "1.0.0", Arity: -2, Flags: "readonly",
			Tips:    "nondeterministic_output_order",
			Syntax:  "key...",
			Keys:    spec.Keys{spec.KeyRange(1, -1, 1, "RO access")},
			Summary: "List the members common to all sets", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the smallest",
		},
		Kind: version.Set, LoadsOperands: true, MultiHandler: combine(intersection), ExternalHandler: mergeSets,
	},
	{
		Spec: spec.Spec{
			Name: "sinterstore", Group: "set", Since: "1.0.0", Arity: -3, Flags: "write denyoom",
			Syntax:  "destination:key key...",
			Keys:    spec.Keys{spec.Key(1, "RW update"), spec.KeyRange(2, -1, 1, "RO access")},
			Summary: "Save the result of SINTER", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the smallest",
		},
		Class: command.RMW, Kind: version.Set, LoadsOperands: true, Replaces: command.FirstKey,
		MultiHandler: combineInto(intersection),
	},
	{
		Spec: spec.Spec{
			Name: "sintercard", Group: "set", Since: "7.0.0", Arity: -3, Flags: "readonly",
			Syntax:  "numkeys:int key... [LIMIT limit:int]",
			Keys:    spec.Keys{spec.CountedKeys(1, "RO access")},
			Summary: "Count the members common to all sets", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the smallest, and LIMIT ends the search",
		},
		Kind: version.Set, LoadsOperands: true, Parse: parseSInterCard, MultiHandler: sInterCard,
	},
	{
		Spec: spec.Spec{
			Name: "sunion", Group: "set", Since: "1.0.0", Arity: -2, Flags: "readonly",
			Tips:    "nondeterministic_output_order",
			Syntax:  "key...",
			Keys:    spec.Keys{spec.KeyRange(1, -1, 1, "RO access")},
			Summary: "List the members found in any set", Cost: spec.ValueSize,
		},
		Kind: version.Set, NeedsAll: true, MultiHandler: combine(union), ExternalHandler: mergeSets,
	},
	{
		Spec: spec.Spec{
			Name: "sunionstore", Group: "set", Since: "1.0.0", Arity: -3, Flags: "write denyoom",
			Syntax:  "destination:key key...",
			Keys:    spec.Keys{spec.Key(1, "OW update"), spec.KeyRange(2, -1, 1, "RO access")},
			Summary: "Save the result of SUNION", Cost: spec.ValueSize,
		},
		Class: command.RMW, Kind: version.Set, NeedsAll: true, Replaces: command.FirstKey, MultiHandler: combineInto(union),
	},
	{
		Spec: spec.Spec{
			Name: "sdiff", Group: "set", Since: "1.0.0", Arity: -2, Flags: "readonly",
			Tips:    "nondeterministic_output_order",
			Syntax:  "key...",
			Keys:    spec.Keys{spec.KeyRange(1, -1, 1, "RO access")},
			Summary: "List the members found only in the first set", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the first",
		},
		Kind: version.Set, LoadsOperands: true, MultiHandler: combine(difference), ExternalHandler: mergeSets,
	},
	{
		Spec: spec.Spec{
			Name: "sdiffstore", Group: "set", Since: "1.0.0", Arity: -3, Flags: "write denyoom",
			Syntax:  "destination:key key...",
			Keys:    spec.Keys{spec.Key(1, "OW update"), spec.KeyRange(2, -1, 1, "RO access")},
			Summary: "Save the result of SDIFF", Cost: spec.ValueSize,
			CostNote: "much larger sets are only probed for the members of the first",
		},
		Class: command.RMW, Kind: version.Set, LoadsOperands: true, Replaces: command.FirstKey,
		MultiHandler: combineInto(difference),
	},
}

const (
	errNumKeys  = command.Fault("ERR numkeys should be greater than 0")
	errManyKeys = command.Fault("ERR Number of keys can't be greater than number of args")
	errLimit    = command.Fault("ERR LIMIT can't be negative")
)

// sMove moves a member from one set to another.
func sMove(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	src, dst, member := s.Key(0), s.Key(1), c.Args[3:4]
	if !src.Exists() {
		return command.Bool(false), nil // whatever type the destination has
	}
	from := src.Collection(version.Set)
	dst.Collection(version.Set) // fails on another type, even if nothing moves
	_, known := from.Get(member[0])
	if known && src != dst {
		// Write the member even if the destination has it, so that this add wins over a
		// concurrent move out of the destination.
		dst.SetElements(version.Set, member, [][]byte{{}})
		src.RemoveElements(version.Set, member)
	}
	return command.Bool(known), nil
}

// operation is a union, an intersection or a difference.
type operation struct {
	members func(sets []command.Operand) iter.Seq[[]byte] // yields each member of the result once
	driver  func(sizes []int) int                         // see [command.MultiKey.Operands]
}

var (
	intersection = &operation{inAll, smallestOperand}
	union        = &operation{inAny, nil}
	difference   = &operation{onlyInFirst, firstOperand}
)

// moveMember is SMOVE across slots.
func moveMember(x *command.Composer) (reply command.Reply, err error) {
	src, dst, member := x.Args[1], x.Args[2], x.Args[3]
	found, err := x.AskAnyType(x.Step("scard", src), x.Step("sismember", src, member), x.Step("scard", dst))
	if moves, err := mayMove(found, err); !moves || found[1].Int() == 0 {
		return command.Bool(false), err
	}
	_, err = x.WriteAll(x.Step("srem", src, member), x.Step("sadd", dst, member))
	return command.Bool(true), err
}

func inAll(sets []command.Operand) iter.Seq[[]byte] {
	bySize := slices.Clone(sets)
	slices.SortStableFunc(bySize, func(v, w command.Operand) int { return cmp.Compare(v.Len(), w.Len()) })
	return func(yield func([]byte) bool) {
		for name := range bySize[0].All() {
			if allHave(bySize[1:], name) && !yield(name) {
				return
			}
		}
	}
}

func allHave(sets []command.Operand, name []byte) bool {
	for i := range sets {
		if _, known := sets[i].Get(name); !known {
			return false
		}
	}
	return true
}

func inAny(sets []command.Operand) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		done := map[string]bool{}
		for _, v := range sets {
			for name := range v.All() {
				if done[string(name)] {
					continue
				}
				if done[string(name)] = true; !yield(name) {
					return
				}
			}
		}
	}
}

func onlyInFirst(sets []command.Operand) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		others := map[string]bool{}
		for _, v := range sets[1:] { // pairwise, so that the smaller set of each pair is iterated
			for name := range inAll([]command.Operand{sets[0], v}) {
				others[string(name)] = true
			}
		}
		for name := range sets[0].All() {
			if !others[string(name)] && !yield(name) {
				return
			}
		}
	}
}

// setMembers yields the result of an operation on the keys from the n-th on. For ready, see
// [command.MultiKey.Operands].
func setMembers(s *command.MultiKey, n int, op *operation) (names iter.Seq[[]byte], ready bool) {
	sets, ready := s.Operands(n, op.driver, false)
	return op.members(sets), ready
}

// combine returns the handler of SINTER, SUNION or SDIFF.
func combine(op *operation) func(*command.MultiKey, *command.Call) (command.Reply, error) {
	return func(s *command.MultiKey, _ *command.Call) (command.Reply, error) {
		names, ready := setMembers(s, 0, op)
		if !ready {
			return command.Reply{}, nil
		}
		var list []command.Reply
		for name := range names {
			list = append(list, command.Bulk(name))
		}
		return command.Set(list...), nil
	}
}

// combineInto returns the handler of SINTERSTORE, SUNIONSTORE or SDIFFSTORE. The destination
// may have any type.
func combineInto(op *operation) func(*command.MultiKey, *command.Call) (command.Reply, error) {
	return func(s *command.MultiKey, _ *command.Call) (command.Reply, error) {
		names, ready := setMembers(s, 1, op)
		if !ready {
			return command.Reply{}, nil
		}
		dst, e, size := s.Key(0), version.Edit{Kind: version.Set, Replace: true}, 0
		for name := range names {
			e.Changes = append(e.Changes, version.FieldChange{Name: name, Value: []byte{}})
			size += len(name) + command.ElementBytes
		}
		return dst.StoreResult(e, len(e.Changes), size)
	}
}

func parseSInterCard(c *command.Call) error {
	keys, err := command.ParseInt(c.Args[1])
	switch {
	case err != nil || keys < 1:
		return errNumKeys
	case keys > int64(len(c.Args)-2):
		return errManyKeys
	}
	for options := c.Args[2+keys:]; len(options) > 0; options = options[2:] {
		if len(options) < 2 || !command.Is(options[0], "LIMIT") {
			return command.ErrSyntax
		}
		if c.Amount, err = command.ParseInt(options[1]); err != nil || c.Amount < 0 {
			return errLimit
		}
	}
	c.Limited = c.Amount > 0
	return nil
}

func sInterCard(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	if c.Limited && s.FindCommon(c.Amount, false) {
		return command.Int(c.Amount), nil
	}
	names, ready := setMembers(s, 0, intersection)
	if !ready {
		return command.Reply{}, nil
	}
	return countUpTo(c.Amount, names), nil
}

// countUpTo counts names, and stops at limit unless that is 0.
func countUpTo(limit int64, names iter.Seq[[]byte]) command.Reply {
	n := int64(0)
	for range names {
		if n++; n == limit {
			break
		}
	}
	return command.Int(n)
}

func smallestOperand(sizes []int) int { return slices.Index(sizes, slices.Min(sizes)) }

func firstOperand([]int) int { return 0 }
