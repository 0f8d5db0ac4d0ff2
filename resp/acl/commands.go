package acl

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
)

// commandRule allows or forbids commands.
type commandRule struct {
	allow bool
	// name is "@read", "get" or "config|get", in lower case, or a command and its first
	// argument, "select|0", with the argument as it was written.
	name string
}

func (r commandRule) String() string {
	if r.allow {
		return "+" + r.name
	}
	return "-" + r.name
}

// commandRules say which commands a selector allows: the last rule about a command decides.
type commandRules struct {
	all   bool          // what holds for a command that no rule is about: +@all or -@all
	rules []commandRule // at most one for each name, so that repeated changes do not pile up

	// Set by buildIndex. A position counts from 1; 0 stands for no rule.
	byName     map[string]int
	byCategory []uint16    // by the category's bit
	categories categorySet // those with a rule
	firstArgs  map[string][]firstArg
}

// firstArg allows a command only with a certain first argument.
type firstArg struct {
	arg      string // in lower case
	position int
}

// add appends a rule, and drops the earlier rules that it overrides by name.
func (c *commandRules) add(rule commandRule) {
	name, prefix := lower(rule.name), rule.name+"|"
	c.rules = slices.DeleteFunc(c.rules, func(old commandRule) bool {
		return equalFold(old.name, name) || strings.HasPrefix(old.name, prefix)
	})
	c.rules = append(c.rules, rule)
}

// dropCategory drops the rules about single commands that a rule about a category overrides.
func (c *commandRules) dropCategory(category categorySet, catalog *Catalog) {
	c.rules = slices.DeleteFunc(c.rules, func(old commandRule) bool {
		cmd := catalog.byName[old.name]
		if name, _, _ := strings.Cut(old.name, "|"); cmd == nil && catalog.takesFirstArg(name) {
			cmd = catalog.byName[name]
		}
		return cmd != nil && !cmd.info.HasSubcommands && cmd.categories&category != 0
	})
}

// takesFirstArg reports whether "name|word" is about a first argument, and not a subcommand.
func (c *Catalog) takesFirstArg(name string) bool {
	cmd := c.byName[name]
	return cmd != nil && !cmd.info.HasSubcommands
}

// buildIndex makes the time of a check independent of the number of rules.
func (c *commandRules) buildIndex() {
	*c = commandRules{all: c.all, rules: c.rules}
	for i, rule := range c.rules {
		if name, isCategory := strings.CutPrefix(rule.name, "@"); isCategory {
			c.indexCategory(categoryNamed(name), i+1)
		} else {
			c.indexCommand(rule, i+1)
		}
	}
}

func (c *commandRules) indexCategory(category categorySet, position int) {
	if category == 0 { // of a later release: no command of this node is in it
		return
	}
	if c.byCategory == nil {
		c.byCategory = make([]uint16, len(categories))
	}
	c.categories |= category
	c.byCategory[bits.TrailingZeros64(uint64(category))] = uint16(position)
}

func (c *commandRules) indexCommand(rule commandRule, position int) {
	if c.byName == nil {
		c.byName = make(map[string]int)
	}
	c.byName[rule.name] = position
	if name, arg, found := strings.Cut(rule.name, "|"); found && rule.allow {
		if c.firstArgs == nil {
			c.firstArgs = make(map[string][]firstArg)
		}
		c.firstArgs[name] = append(c.firstArgs[name], firstArg{lower(arg), position})
	}
}

// decide reports whether the command is allowed with any arguments, and the position of the rule
// about it. Rules written for Redis cannot name our own commands, so unless a rule does, such a
// command also needs the permission for its counterparts.
func (c *commandRules) decide(cmd *Command) (allowed bool, position int) {
	allowed, position = c.lastRule(cmd)
	if !allowed || len(cmd.counterparts) == 0 {
		return allowed, position
	}
	isNamed := position > 0 && position == c.byName[cmd.info.Name]
	return isNamed || c.allowsCounterparts(cmd), position
}

func (c *commandRules) allowsCounterparts(cmd *Command) bool {
	for _, name := range cmd.counterparts {
		if allowed, _ := c.lastRule(cmd.catalog.byName[name]); !allowed {
			return false
		}
	}
	return true
}

// lastRule returns what the last rule about a command says, and its position. A rule about a
// container is also about its subcommands.
func (c *commandRules) lastRule(cmd *Command) (allowed bool, position int) {
	for ; cmd != nil; cmd = cmd.container {
		position = max(position, c.byName[cmd.info.Name])
		for rest := uint64(cmd.categories & c.categories); rest != 0; rest &= rest - 1 {
			position = max(position, int(c.byCategory[bits.TrailingZeros64(rest)]))
		}
	}
	if position == 0 {
		return c.all, 0
	}
	return c.rules[position-1].allow, position
}

// allows reports whether the command is allowed with these arguments.
func (c *commandRules) allows(cmd *Command, args [][]byte) bool {
	allowed, position := c.decide(cmd)
	if allowed || cmd.noAuth || len(args) < 2 {
		return allowed || cmd.noAuth
	}
	for _, first := range c.firstArgs[cmd.info.Name] {
		if first.position > position && equalFold(args[1], first.arg) {
			return true
		}
	}
	return false
}

// allowsAll reports whether no command is forbidden, in this release or a later one.
func (c *commandRules) allowsAll() bool {
	return c.all && !slices.ContainsFunc(c.rules, func(r commandRule) bool { return !r.allow })
}

// lower changes the case of ASCII letters only, as Redis does.
func lower(s string) string { return string(command.AppendLower(nil, []byte(s))) }

// equalFold reports whether s is a lower-case word, but for the case of ASCII letters.
func equalFold[T string | []byte](s T, word string) bool {
	if len(s) != len(word) {
		return false
	}
	for i := range len(word) {
		if c := s[i]; c != word[i] && (c < 'A' || c > 'Z' || c+'a'-'A' != word[i]) {
			return false
		}
	}
	return true
}
