package acl

import (
	"encoding/hex"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/spec"
)

// Description is a user as ACL GETUSER shows it.
type Description struct {
	Flags     []string
	Passwords []string              // SHA-256 hashes, in hex
	Selectors []SelectorDescription // the root selector first
}

// SelectorDescription is the rules that make up a selector.
type SelectorDescription struct {
	Commands, Keys, Channels []string
}

// Describe returns rules that give a new user the same passwords and permissions.
func (c *Catalog) Describe(u *User) Description {
	d := describeLogin(u)
	for i := range u.selectors {
		s := &u.selectors[i]
		d.Selectors = append(d.Selectors, SelectorDescription{
			Commands: c.describeCommands(&s.commands), Keys: s.describeKeys(), Channels: s.describeChannels(),
		})
	}
	return d
}

// describeLogin describes a user's flags and passwords.
func describeLogin(u *User) Description {
	d := Description{Flags: []string{"off"}, Passwords: []string{}}
	if u.Enabled() {
		d.Flags[0] = "on"
	}
	if u.NoPassword() {
		d.Flags = append(d.Flags, "nopass")
	}
	if u.flags&skipSanitize != 0 {
		d.Flags = append(d.Flags, "skip-sanitize-payload")
	} else if u.flags&sanitize != 0 {
		d.Flags = append(d.Flags, "sanitize-payload")
	}
	for _, hash := range u.passwords {
		d.Passwords = append(d.Passwords, hex.EncodeToString(hash[:]))
	}
	return d
}

// FormatLine returns the user's line in ACL LIST and in an ACL file.
func (c *Catalog) FormatLine(u *User) string {
	d := c.Describe(u)
	words := append([]string{"user", u.name}, d.Flags...)
	for _, hash := range d.Passwords {
		words = append(words, "#"+hash)
	}
	words = append(words, d.Selectors[0].rules()...)
	for _, s := range d.Selectors[1:] {
		words = append(words, s.inParentheses())
	}
	return strings.Join(words, " ")
}

// Rules returns the arguments of ACL SETUSER that make any user equal to u. Unlike a description,
// they have the command rules as they were given, and so need no catalog.
func (u *User) Rules() []string {
	d := describeLogin(u)
	rules := append([]string{"resetpass", "resetkeys", "clearselectors"}, d.Flags...) // "reset" would add a flag
	for _, hash := range d.Passwords {
		rules = append(rules, "#"+hash)
	}
	for i := range u.selectors {
		s := &u.selectors[i]
		described := SelectorDescription{Commands: s.commands.words(), Keys: s.describeKeys(), Channels: s.describeChannels()}
		if i == 0 {
			rules = append(rules, described.rules()...)
		} else {
			rules = append(rules, described.inParentheses())
		}
	}
	return rules
}

// inParentheses returns the one rule that adds the selector to a user.
func (s SelectorDescription) inParentheses() string {
	rules := s.rules()
	for i := range rules {
		rules[i] = quoteInSelector(rules[i])
	}
	return "(" + strings.Join(rules, " ") + ")"
}

// rules returns the selector's rules in a form that does not depend on acl-pubsub-default.
func (s SelectorDescription) rules() []string {
	if slices.Equal(s.Channels, []string{"&*"}) {
		return slices.Concat(s.Keys, s.Channels, s.Commands)
	}
	return slices.Concat(s.Keys, []string{"resetchannels"}, s.Channels, s.Commands)
}

var quoteEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quoteInSelector quotes a rule that would otherwise end its selector, or begin a quotation.
func quoteInSelector(rule string) string {
	if strings.ContainsAny(rule, `"'`) || strings.HasSuffix(rule, ")") {
		return `"` + quoteEscaper.Replace(rule) + `"`
	}
	return rule
}

// Differences returns the names of the users that only one of the tables has, or whose lines differ.
func (c *Catalog) Differences(a, b *Users) (names []string) {
	for u := range a.All() {
		if other := b.Lookup(u.name); other == nil || !u.Equal(other) && c.FormatLine(u) != c.FormatLine(other) {
			names = append(names, u.name)
		}
	}
	for u := range b.All() {
		if a.Lookup(u.name) == nil {
			names = append(names, u.name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *selector) describeKeys() (rules []string) {
	if s.allKeys {
		return []string{"~*"}
	}
	prefixes := [...]string{mayRead: "%R~", mayWrite: "%W~", mayRead | mayWrite: "~"}
	for _, k := range s.keys {
		rules = append(rules, prefixes[k.gives]+string(k.pattern))
	}
	if i := slices.Index(rules, "~*"); i >= 0 && len(rules) > 1 {
		rules[i] = "%RW~*" // "~*" would drop the patterns before it, and refuse those after it
	}
	return rules
}

func (s *selector) describeChannels() (rules []string) {
	if s.allChannels {
		return []string{"&*"}
	}
	for _, pattern := range s.channels {
		rules = append(rules, "&"+string(pattern))
	}
	return rules
}

// describeCommands describes the allowed commands as Redis 7.0 does, whichever rules have led to
// them: all or none, then the categories that fit best, then single commands that are still wrong.
func (c *Catalog) describeCommands(actual *commandRules) []string {
	described := commandRules{all: actual.all}
	if len(actual.rules) > 0 {
		described.rules = c.coverWithCategories(actual)
		described.buildIndex()
		described.rules = slices.Concat(described.rules, c.correctCommands(&described, actual), c.unknownRules(actual))
	}
	return described.words()
}

func (r *commandRules) words() []string {
	words := []string{commandRule{r.all, "@all"}.String()}
	for _, rule := range r.rules {
		words = append(words, rule.String())
	}
	return words
}

// coverWithCategories is a greedy set cover of the exceptions to +@all or -@all. Only the commands
// of Redis 7.0 count, so that the choice is the same as there.
func (c *Catalog) coverWithCategories(actual *commandRules) (rules []commandRule) {
	var uncovered []*Command
	size := make([]int, len(categories))
	for _, cmd := range c.commands {
		if cmd.info.Since == spec.Own || cmd.info.IsAfterRedis70() {
			continue
		}
		cmd.categories.count(size)
		if allowed, _ := actual.decide(cmd); allowed != actual.all {
			uncovered = append(uncovered, cmd)
		}
	}
	for {
		hits := make([]int, len(categories))
		for _, cmd := range uncovered {
			cmd.categories.count(hits)
		}
		best := bestCategory(hits, size)
		if best < 0 {
			return rules
		}
		rules = append(rules, commandRule{!actual.all, "@" + categories[best]})
		uncovered = slices.DeleteFunc(uncovered, func(cmd *Command) bool {
			return cmd.categories&(1<<best) != 0 || cmd.container != nil && cmd.container.categories&(1<<best) != 0
		})
	}
}

// bestCategory returns the index of the category to use next, or -1. hits are its commands that are
// still to be covered, and must be the majority. The fewest misses win, and then the most hits.
func bestCategory(hits, size []int) int {
	best, fewest := -1, 0
	for i := range hits {
		misses := size[i] - hits[i]
		if hits[i] > misses && (best < 0 || misses < fewest || misses == fewest && hits[i] > hits[best]) {
			best, fewest = i, misses
		}
	}
	return best
}

// count adds one to the counter of each category in the set.
func (s categorySet) count(counters []int) {
	for rest := uint64(s); rest != 0; rest &= rest - 1 {
		counters[bits.TrailingZeros64(rest)]++
	}
}

// correctCommands returns the rules about single commands that turn described into actual.
func (c *Catalog) correctCommands(described, actual *commandRules) (rules []commandRule) {
	corrected := make(map[*Command]bool)
	for _, cmd := range c.commands {
		want, position := actual.decide(cmd)
		have, ok := corrected[cmd.container]
		if !ok {
			have, _ = described.lastRule(cmd)
			have = have && actual.allowsCounterparts(cmd) // as the corrections leave them
		}
		if have != want {
			rules, corrected[cmd] = append(rules, commandRule{want, cmd.info.Name}), want
		}
		for _, first := range actual.firstArgs[cmd.info.Name] {
			if !want && !cmd.info.HasSubcommands && first.position > position {
				rules = append(rules, actual.rules[first.position-1])
			}
		}
	}
	return rules
}

// unknownRules returns the rules that a later release has stored about its new commands. A
// description without them would, once it is loaded, allow what they forbid.
func (c *Catalog) unknownRules(actual *commandRules) (rules []commandRule) {
	for _, rule := range actual.rules {
		category, isCategory := strings.CutPrefix(rule.name, "@")
		name, _, _ := strings.Cut(rule.name, "|")
		known := isCategory && categoryNamed(category) != 0 || c.byName[rule.name] != nil || c.takesFirstArg(name)
		if !known {
			rules = append(rules, rule)
		}
	}
	return rules
}

// maxListedNames is how many users a message names.
const maxListedNames = 10

// ListNames returns the names of some users for a log message.
func ListNames(names []string) string {
	if len(names) > maxListedNames {
		return fmt.Sprintf("%s and %d more", ListNames(names[:maxListedNames]), len(names)-maxListedNames)
	}
	return strings.Join(names, ",")
}
