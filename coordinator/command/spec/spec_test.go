package spec

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestParseSyntax(t *testing.T) {
	got, err := ParseSyntax("key to:key... where=(LEFT | star='*')@6.2.0 [LIMIT (offset:int count:int)] [GET pattern:pattern#1]... [NX]@-7.0.0", 2)
	want := []Argument{
		{Name: "key", Type: "key"},
		{Name: "to", Type: "key", KeySpec: 1, Multiple: true},
		{Name: "where", Type: "oneof", Since: "6.2.0", Arguments: []Argument{
			{Name: "left", Type: "pure-token", Token: "LEFT"}, {Name: "star", Type: "pure-token", Token: "*"},
		}},
		{Name: "offset_count", Type: "block", Token: "LIMIT", Optional: true, Arguments: []Argument{
			{Name: "offset", Type: "integer"}, {Name: "count", Type: "integer"},
		}},
		{Name: "pattern", Type: "pattern", Token: "GET", KeySpec: 1, Optional: true, Multiple: true, MultipleToken: true},
		{Name: "nx", Type: "pure-token", Token: "NX", Optional: true, DeprecatedSince: "7.0.0"},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	const usage = "<key> <to> ... (LEFT | *) [LIMIT <offset> <count>] [GET <pattern>] ... [NX]"
	if got := Usage(got); got != usage {
		t.Errorf("usage %q, want %q", got, usage)
	}
}

func TestSyntaxErrors(t *testing.T) {
	for _, syntax := range []string{"[a", "a]", "(a]", "()", "a | b", "(a b | c)", "(a | )", "a:float", "key", "a#1", "...", "a=", "<a>", "'a"} {
		if args, err := ParseSyntax(syntax, 0); err == nil {
			t.Errorf("%q is accepted as %+v", syntax, args)
		}
	}
}

func lpop() Spec {
	return Spec{
		Name: "lpop", Group: "list", Since: "1.0.0", Arity: -2, Flags: "write fast", Syntax: "key [count:int]",
		Keys: Keys{Key(1, "RW access delete")}, Summary: "Pop", Cost: PerItem,
	}
}

func TestCompile(t *testing.T) {
	s := lpop()
	s.Keys = append(s.Keys, CountedKeys(2, "RO"))
	i, err := s.Compile()
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(slices.Concat(i.Flags, i.Categories), " "); got != "write fast movablekeys @write @list @fast" {
		t.Error(got)
	}
}

func TestCompileRejectsMistakes(t *testing.T) {
	for want, spoil := range map[string]func(*Spec){
		"lower case":           func(s *Spec) { s.Name = "LPOP" },
		"unknown group":        func(s *Spec) { s.Group = "lists" },
		"Summary is missing":   func(s *Spec) { s.Summary = "" },
		"Cost is missing":      func(s *Spec) { s.Cost = 0 },
		"unknown flag":         func(s *Spec) { s.Flags = "writes" },
		"unknown ACL category": func(s *Spec) { s.ACL = "@list" },
		"unknown key flag":     func(s *Spec) { s.Keys[0].Access = "rw" },
		"there are no Keys":    func(s *Spec) { s.Keys = nil },
	} {
		s := lpop()
		spoil(&s)
		if _, err := s.Compile(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestKeyRanges(t *testing.T) {
	for _, c := range []struct {
		spec       KeySpec
		line, want string
	}{
		{Key(2, "RO"), "object encoding a", "a"},
		{KeyRange(1, 2, 1, "RO"), "lcs a b len", "a b"},
		{KeyRange(1, -1, 2, "OW"), "mset a 1 b 2", "a b"},
		{KeyRange(1, -2, 1, "RW"), "blpop a b 0", "a b"},
		{CountedKeys(2, "RW"), "eval s 2 a b c", "a b"},
		{CountedKeys(2, "RW"), "eval s 3 a b", ""},
		{KeyAfter("STORE", 2, "OW"), "x a store b c", "b"},
		{KeyAfter("STORE", 2, "OW"), "x store b", ""},
		{KeysAfter("STREAMS", 1, 2, "RO"), "xread streams a b 0 0", "a b"},
		{UnknownKeys(func([][]byte) int { return 3 }, "OW"), "sort a store b", "b"},
		{UnknownKeys(nil, "RO"), "sort a by b", ""},
	} {
		args := bytes.Fields([]byte(c.line))
		var keys []string
		for at, last, step := c.spec.Range(args); at <= last; at += step {
			keys = append(keys, string(args[at]))
		}
		if got := strings.Join(keys, " "); got != c.want {
			t.Errorf("%s: keys %q, want %q", c.line, got, c.want)
		}
	}
}

func TestAtoi(t *testing.T) {
	for text, want := range map[string]int{
		"": 0, "-": 0, "x": 0, "2": 2, "+2": 2, "-2": -2, " \t2x": 2, "2 3": 2, "--2": 0, "0x10": 0, "1e3": 1, "1\x00": 1,
		"4294967297": 1, "2147483648": -2147483648, "9223372036854775808": -1, "-9223372036854775809": 0,
	} {
		if got := atoi([]byte(text)); got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
}
