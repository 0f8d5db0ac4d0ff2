// Package syntax parses Lua 5.1 into a syntax tree in which every name is resolved to its variable.
// It accepts exactly the programs that Lua 5.1 accepts, and rejects the others with the same messages.
//
// Parsing takes linear time. The depth of the tree is bounded, so code that walks it may recurse:
// nesting is limited, and what Lua does not count as nesting (a + b + c, a or b or c, a.b.c) is a list.
package syntax
