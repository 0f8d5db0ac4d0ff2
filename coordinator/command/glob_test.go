package command

import (
	"bytes"
	"testing"
)

func TestGlob(t *testing.T) {
	for _, c := range []struct {
		pattern, s string
		want       bool
	}{
		{"*", "", true}, {"*", "abc", true}, {"a*c", "abbbc", true}, {"a*c", "abbb", false}, {"a*b*c", "aXbYbc", true},
		{"?", "a", true}, {"?", "", false}, {"h[ae]llo", "hello", true}, {"h[^e]llo", "hello", false},
		{"[a-c]", "b", true}, {"[c-a]", "b", true}, {"[a", "a", true}, {"[", "[", false}, {`\*`, "*", true}, {`\*`, "a", false},
		{`[\]]`, "]", true}, {`\`, `\`, true}, {"a**", "a", true}, {"", "", true}, {"", "a", false}, {"[^]a", "ba", true},
	} {
		if got := Glob([]byte(c.pattern), []byte(c.s)); got != c.want {
			t.Errorf("glob(%q, %q) is %v", c.pattern, c.s, got)
		}
	}
	long := bytes.Repeat([]byte("a"), 2000)
	if Glob(bytes.Repeat([]byte("a*"), 500), append(long, 'b')) != true || Glob(append(bytes.Repeat([]byte("a*"), 500), 'c'), long) {
		t.Error("many stars")
	}
}

func TestGlobPrefix(t *testing.T) {
	for pattern, want := range map[string]string{
		"": "", "*a": "", "ab": "ab", "a::*": "a::", "a?b": "a", "a[bc]": "a", `a\*b*`: "a*b", `a\\*`: `a\`, `a\`: `a\`,
	} {
		if got := GlobPrefix([]byte(pattern)); string(got) != want {
			t.Errorf("the prefix of %q is %q", pattern, got)
		}
	}
}
