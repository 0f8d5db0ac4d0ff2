package acl

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const hashOfA = "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"

func TestRulesAreDescribed(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]string{
		"":                                   "off resetchannels -@all",
		"ON >a >a allkeys allchannels +@ALL": "on #" + hashOfA + " ~* &* +@all",
		"#" + hashOfA + " >b <b":             "off #" + hashOfA + " resetchannels -@all",
		">a !" + hashOfA:                     "off resetchannels -@all",
		">a nopass skip-sanitize-payload":    "off nopass skip-sanitize-payload resetchannels -@all",
		"on >a ~a &b +get (+get) reset":      "off sanitize-payload resetchannels -@all",
		"%R~a %w~b %W~a &c &c":               "off ~a %W~b resetchannels &c -@all",
		"%RW~* ~a":                           "off %RW~* ~a resetchannels -@all",
		"+publish +subscribe +psubscribe":    "off resetchannels -@all +@pubsub",
		"+@all -config +config|help":         "off resetchannels +@all -@admin -config +config|help",
		"+@read -dget":                       "off resetchannels -@all +@read -dget",
		"+select|0 +select|0 +select|One":    "off resetchannels -@all +select|0 +select|One",
		"+@all -get":                         "off resetchannels +@all -get",
		"+@all +dget -get":                   "off resetchannels +@all -get +dget",
		"+select|0 -@fast":                   "off resetchannels -@all",
		"( ~a +get ) (&*)":                   "off resetchannels -@all (~a resetchannels -@all +get) (&* -@all)",
		`("~it's")`:                          `off resetchannels -@all ("~it's" resetchannels -@all)`,
		"(+get) ~a clearselectors":           "off ~a resetchannels -@all",
	} {
		if got := testCatalog.FormatLine(userWith(t, rules)); got != "user u "+want {
			t.Errorf("%s\n got %s\nwant user u %s", rules, got, want)
		}
	}
}

func TestAllChannelsByDefault(t *testing.T) {
	t.Parallel()
	u := tableWith(t, Parser{testCatalog, true}, "resetchannels reset ()").Lookup("u")
	if got, want := testCatalog.FormatLine(u), "user u off sanitize-payload &* -@all (&* -@all)"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWrongRules(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rules []string
		want  error
	}{
		{[]string{"maybe"}, errSyntax},
		{[]string{"~a b"}, errSyntax},
		{[]string{"&a\x00"}, errSyntax},
		{[]string{"%~a"}, errSyntax},
		{[]string{"%RR~a"}, errSyntax},
		{[]string{"+get|"}, errSyntax},
		{[]string{"+get|a +@all"}, errSyntax},
		{[]string{"(on)"}, errSyntax},
		{[]string{"((+get))"}, errSyntax},
		{[]string{`(~"a)`}, errSyntax},
		{[]string{"(+get", "~a"}, errUnmatched},
		{[]string{"+"}, errUnknownName},
		{[]string{"+@nope"}, errUnknownName},
		{[]string{"+config|nope"}, errUnknownName},
		{[]string{"-select|0"}, errUnknownName},
		{[]string{"+config|get|port"}, errSubcommandArg},
		{[]string{"~*", "~a"}, errAfterAllKeys},
		{[]string{"&*", "&a"}, errAfterAllChannels},
		{[]string{"~*" + strings.Repeat("a", MaxPatternBytes)}, errLongPattern},
		{[]string{"&*" + strings.Repeat("a", MaxPatternBytes)}, errLongPattern},
		{[]string{"<a"}, errNoSuchPassword},
		{[]string{"#" + strings.ToUpper(hashOfA)}, errHash},
		{[]string{"!" + hashOfA[2:]}, errHash},
	} {
		if _, err := testParser.SetUser(Initial(), "u", c.rules...); !errors.Is(err, c.want) {
			t.Errorf("%q: got %v, want %v", c.rules, err, c.want)
		}
	}
	for name, want := range map[string]error{"": errEmptyName, "a b": errSpaceInName, strings.Repeat("n", MaxNameBytes+1): errLongName} {
		if _, err := testParser.SetUser(Initial(), name); err != want {
			t.Errorf("the name %.10q: got %v, want %v", name, err, want)
		}
	}
}

func TestNoErrorHasASecret(t *testing.T) {
	t.Parallel()
	for _, rules := range [][]string{
		{"<s3cret"}, {"#s3cret"}, {"!s3cret"}, {"(>s3cret)"}, {"(>s3cret"}, {"(+get", ">s3cret", "~a)"},
		{`(+nope ">s3cret")`}, {"on >s3cret"}, {"~a\t>s3cret"}, {"on,>s3cret"}, {"on>s3cret"},
	} {
		if _, err := testParser.SetUser(Initial(), "u", rules...); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v", rules, err)
		}
	}
	for _, line := range []string{
		"user u on s3cret", "user u >my s3cret", "user u >my +s3cret", "user u <s3cret", "user >s3cret x",
		">s3cret", "user u (+nope >s3cret)", "user u >my (s3cret",
	} {
		if _, err := testParser.ParseLines(SplitLines("f", line)); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestLimitsOfAUser(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		format string
		most   int
		want   error
	}{
		{">%d", MaxPasswords, errManyPasswords},
		{"(~%d)", MaxSelectors, errManySelectors},
		{"~%d", MaxRules, errManyRules},
		{"&%d", MaxRules, errManyRules},
		{"+get|%d", MaxRules, errManyRules},
		{"+get|%0100000d", MaxUserBytes / 100000, errLargeUser},
	} {
		var rules []string
		for i := range c.most {
			rules = append(rules, fmt.Sprintf(c.format, i))
		}
		full, err := testParser.SetUser(Initial(), "u", rules...)
		if err != nil {
			t.Fatalf("%s: %v", c.format, err)
		}
		if _, err := Decode(full.Encode(), nil); err != nil {
			t.Errorf("%s: %v", c.format, err)
		}
		if _, err := testParser.SetUser(full, "u", fmt.Sprintf(c.format, c.most)); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.format, err, c.want)
		}
	}
}

// TestSetUserLeavesTheOldTable: whether it fails or not, nobody who holds the old table sees a change.
func TestSetUserLeavesTheOldTable(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		users, p := drawTable(t)
		file, verdicts := fileOf(users), verdictsOf(users.Default())
		for u := range users.All() {
			if changed, err := p.SetUser(users, u.name, rapid.SliceOf(rulesGen).Draw(t, "rules")...); (changed == nil) == (err == nil) {
				t.Fatalf("got %v and %v", changed, err)
			}
			if string(appendUser(nil, u)) != u.encoded {
				t.Fatalf("%s has changed", u.name)
			}
		}
		if fileOf(users) != file || !slices.Equal(verdictsOf(users.Default()), verdicts) {
			t.Fatalf("%s\nhas become\n%s", file, fileOf(users))
		}
	})
}

// TestRepeatedRulesDoNotPileUp: a tool may send the same ACL SETUSER every minute, for years.
func TestRepeatedRulesDoNotPileUp(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rules := rapid.SliceOf(rapid.OneOf(commandRulesGen, rapid.SampledFrom([]string{">a", "~a", "%R~b", "&a"}))).Draw(t, "rules")
		once, _ := testParser.SetUser(Initial(), "u", rules...)
		twice, err := testParser.SetUser(once, "u", rules...)
		if err != nil || len(twice.Encode()) != len(once.Encode()) {
			t.Fatalf("%q has become %q: %v", once.Encode(), twice.Encode(), err)
		}
	})
}

// TestLastCommandRuleDecides compares with a model that applies each rule to a set of commands.
func TestLastCommandRuleDecides(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rules := rapid.SliceOf(commandRulesGen).Draw(t, "rules")
		users, err := testParser.SetUser(Initial(), "u", append(rules, "~*", "&*")...)
		if err != nil {
			t.Fatal(err)
		}
		for _, cmd := range testCatalog.commands {
			for _, arg := range []string{"0", "KEY"} {
				want := cmd.noAuth || modelAllows(rules, cmd, arg) && modelAllowsCounterparts(rules, cmd, arg)
				if got := users.Lookup("u").Check(parseCommand(testCatalog, cmd.info.Name+" "+arg+" b")); (got.Reason == Allowed) != want {
					t.Fatalf("%s %s: %v", cmd.info.Name, arg, got.Reason)
				}
			}
		}
	})
}

func modelAllowsCounterparts(rules []string, cmd *Command, arg string) bool {
	byNameAlone := make([]string, len(rules)) // no category allows anything
	for i, rule := range rules {
		byNameAlone[i] = strings.Replace(rule, "+@", "-@", 1)
	}
	return modelAllows(byNameAlone, cmd, arg) ||
		!slices.ContainsFunc(cmd.counterparts, func(name string) bool { return !modelAllows(rules, testCatalog.byName[name], "") })
}

func modelAllows(rules []string, cmd *Command, arg string) (allowed bool) {
	names := append([]string{"@all", cmd.info.Name, cmd.info.Name + "|" + strings.ToLower(arg)}, cmd.info.Categories...)
	if cmd.container != nil {
		names = append(append(names, cmd.container.info.Name), cmd.container.info.Categories...)
	}
	for _, rule := range rules {
		if slices.Contains(names, strings.ToLower(rule[1:])) {
			allowed = rule[0] == '+'
		}
	}
	return allowed
}

// FuzzRules takes rules separated by zero bytes. What is accepted can be stored, and listed.
func FuzzRules(f *testing.F) {
	f.Add("on\x00>a\x00%R~a*\x00&b\x00+@all\x00-config\x00+config|get")
	f.Add("(~a\x00+select|0)\x00(\"~\\x29\" '&\\'')\x00#" + hashOfA)
	f.Fuzz(func(t *testing.T, text string) {
		users, err := testParser.SetUser(Initial(), "u", strings.Split(text, "\x00")...)
		if err != nil {
			return
		}
		if decoded, err := Decode(users.Encode(), nil); err != nil || !bytes.Equal(decoded.Encode(), users.Encode()) {
			t.Fatalf("does not decode: %v", err)
		}
		checkListLoads(t, users, testParser)
	})
}
