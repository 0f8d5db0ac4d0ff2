package keycmd

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is IFCONTEXT. A token requires that DGET shows a value, and "" that it shows none. Neither asks
// for the tombstones of a missing key, so it does not matter whether they have been collected.
//
// A write whose condition holds replaces all that the cell has, also what no client can read. So it has seen every earlier
// write, and the context that it answers meets the condition of the next.

// keyContext returns the causal context of a write without FIELD. ok is false on a conflict.
func keyContext(tx *command.Tx, c *command.Call) (_ *version.Context, ok bool) {
	if !c.Conditional {
		return c.Context, true
	}
	exists := tx.Exists() || len(stringSiblings(tx)) > 0
	if exists != expectsValue(c) || exists && !tx.IsSeenBy(c.Context) {
		return nil, false
	}
	return new(c.Context.Union(tx.Cell().Context())), true
}

// fieldContext is keyContext for the field of a collection of a kind.
func fieldContext(tx *command.Tx, c *command.Call, k version.Kind) (_ *version.Context, ok bool) {
	if !c.Conditional {
		return c.Context, true
	}
	name := c.Args[c.FieldAt]
	exists := tx.Exists() && len(tx.View().Siblings(name)) > 0
	if exists != expectsValue(c) || exists && !tx.View().IsSeenBy(name, c.Context) {
		return nil, false
	}
	return new(c.Context.Union(tx.Cell().FieldContext(k, name))), true
}

func expectsValue(c *command.Call) bool { return c.Options&hasContext != 0 }

// stringSiblings returns the siblings that DGET shows. It leaves out collections, which the newest string hides.
func stringSiblings(tx *command.Tx) []version.Sibling {
	return slices.DeleteFunc(tx.Strings().Siblings(tx.Now), func(s version.Sibling) bool { return s.Version.Kind() != version.String })
}
