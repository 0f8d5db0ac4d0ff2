package acl

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command/spec"
)

// testSpecs have one command of each kind that rules and checks tell apart.
var testSpecs = []spec.Spec{
	{Name: "get", Group: "string", Flags: "readonly fast", Keys: spec.Keys{spec.Key(1, "RO access")}},
	{Name: "strlen", Group: "string", Flags: "readonly fast", Keys: spec.Keys{spec.Key(1, "RO")}},
	{Name: "incr", Group: "string", Flags: "write fast", Keys: spec.Keys{spec.Key(1, "RW access update")}},
	{Name: "mset", Group: "string", Flags: "write", Keys: spec.Keys{spec.KeyRange(1, -1, 2, "OW update")}},
	{Name: "copy", Group: "generic", Flags: "write", Keys: spec.Keys{spec.Key(1, "RO access"), spec.Key(2, "OW update")}},
	{Name: "sort", Group: "generic", Flags: "write", ACL: "list dangerous", Keys: spec.Keys{spec.Key(1, "RO access")}},
	{Name: "dget", Group: "string", Flags: "readonly", Since: spec.Own, Counterparts: "get", Keys: spec.Keys{spec.Key(1, "RO access")}},
	{Name: "select", Group: "connection", Flags: "fast"},
	{Name: "auth", Group: "connection", Flags: "fast no_auth"},
	{Name: "publish", Group: "pubsub", Flags: "pubsub fast"},
	{Name: "subscribe", Group: "pubsub", Flags: "pubsub"},
	{Name: "psubscribe", Group: "pubsub", Flags: "pubsub"},
	{Name: "config", Group: "server", HasSubcommands: true},
	{Name: "config|get", Group: "server", Flags: "admin"},
	{Name: "config|set", Group: "server", Flags: "admin"},
	{Name: "config|help", Group: "server", Flags: "fast"},
}

var (
	testCatalog = catalogOf(testSpecs...)
	testParser  = Parser{Commands: testCatalog}
)

func catalogOf(specs ...spec.Spec) *Catalog {
	c := &Catalog{byName: make(map[string]*Command)}
	for _, s := range specs {
		s.Arity, s.Summary, s.Cost = -1, "A command", spec.Local
		if s.Since == "" {
			s.Since = "1.0.0"
		}
		for range s.Keys {
			s.Syntax += " key"
		}
		info, err := s.Compile()
		if err != nil {
			panic(err)
		}
		c.Add(info, nil)
	}
	return c
}

// tableWith returns the initial table with the user "u", who has rules separated by spaces.
func tableWith(t testing.TB, p Parser, rules string) *Users {
	t.Helper()
	users, err := p.SetUser(Initial(), "u", strings.Fields(rules)...)
	if err != nil {
		t.Fatal(err)
	}
	return users
}

func userWith(t testing.TB, rules string) *User {
	t.Helper()
	return tableWith(t, testParser, rules).Lookup("u")
}

// parseCommand takes a line whose first word is the full name of a command.
func parseCommand(c *Catalog, line string) (*Command, [][]byte) {
	args := bytes.Split([]byte(line), []byte(" "))
	return c.byName[string(args[0])], args
}

var (
	commandRulesGen = rapid.Custom(func(t *rapid.T) string {
		names := []string{"@all", "@read", "@write", "@fast", "@slow", "@string", "@admin", "@connection", "@PubSub"}
		for _, s := range testSpecs {
			names = append(names, s.Name)
		}
		if rapid.IntRange(0, 5).Draw(t, "kind") == 0 {
			return rapid.SampledFrom([]string{"+select|0", "+SELECT|1", "+get|Key", "+get|key", "+get|a)", `+get|"`}).Draw(t, "first argument")
		}
		return rapid.SampledFrom([]string{"+", "-"}).Draw(t, "sign") + rapid.SampledFrom(names).Draw(t, "name")
	})
	patternRulesGen = rapid.Custom(func(t *rapid.T) string {
		return rapid.SampledFrom([]string{"~", "%R~", "%W~", "%RW~", "&"}).Draw(t, "sign") +
			rapid.StringOfN(rapid.RuneFrom([]rune(`ab*?()"'\é`)), 0, 3, -1).Draw(t, "pattern")
	})
	selectorRulesGen = rapid.OneOf(commandRulesGen, patternRulesGen,
		rapid.SampledFrom(strings.Fields("allkeys resetkeys allchannels resetchannels allcommands nocommands")))
	// rulesGen generates any rule, and some that are wrong.
	rulesGen = rapid.OneOf(selectorRulesGen, selectorRulesGen,
		rapid.SampledFrom(strings.Fields("on off nopass resetpass reset clearselectors >a >b <a sanitize-payload skip-sanitize-payload +nope")),
		rapid.Map(rapid.SliceOfN(rapid.Map(selectorRulesGen, quoteInSelector), 0, 4), func(rules []string) string {
			return "(" + strings.Join(rules, " ") + ")"
		}))
)

// drawTable returns the table after random changes, and their parser.
func drawTable(t *rapid.T) (*Users, Parser) {
	users, p := Initial(), Parser{testCatalog, rapid.Bool().Draw(t, "all channels")}
	for _, rules := range rapid.SliceOfN(rapid.SliceOfN(rulesGen, 0, 4), 0, 12).Draw(t, "changes") {
		name := rapid.SampledFrom([]string{DefaultName, "a", "a", "z)"}).Draw(t, "name")
		changed, err := p.SetUser(users, name, rules...)
		if len(rules) == 0 {
			changed, err = users.Without(name)
		}
		if err == nil {
			users = changed
		}
	}
	return users, p
}

// verdictsOf returns what a user may do, as far as a few arguments show.
func verdictsOf(u *User) (all []Verdict) {
	for _, s := range testSpecs {
		for _, args := range []string{" 0 a", " 1 b", " KEY ab", " a) *", " a a", " b a"} {
			all = append(all, u.Check(parseCommand(testCatalog, s.Name+args)))
		}
	}
	return all
}

func fileOf(users *Users) string {
	var lines []string
	for u := range users.All() {
		lines = append(lines, testCatalog.FormatLine(u))
	}
	return strings.Join(lines, "\n")
}

// checkListLoads fails unless the lines of ACL LIST define users who may do the same.
func checkListLoads(t rapid.TB, users *Users, p Parser) {
	file := fileOf(users)
	loaded, err := p.ParseLines(SplitLines("users.acl", file))
	if err != nil {
		t.Fatalf("%s\ndoes not load: %v", file, err)
	}
	if again := fileOf(loaded); again != file || testCatalog.Differences(users, loaded) != nil {
		t.Fatalf("%s\nloads as\n%s", file, again)
	}
	for u := range users.All() {
		if !slices.Equal(verdictsOf(u), verdictsOf(loaded.Lookup(u.name))) {
			t.Fatalf("%s may do something else after loading\n%s", u.name, file)
		}
	}
}
