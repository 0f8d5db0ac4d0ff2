package frame

import (
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func TestPlainTextIsShownAsItIs(t *testing.T) {
	t.Parallel()
	for _, s := range []string{`<b> "größe" 鍵`, `{"msg":"say \"hi\""}`, `\xff`, "a\u3000b", "👩\u200d💻", "می\u200cروم", "\ufffd"} {
		if Text(s) != s || Lines(s+"\n\t") != s+"\n\t" || escapeNote(s, Text(s)) != "" {
			t.Errorf("%q is shown as %s", s, Text(s))
		}
	}
}

func TestOtherBytesAreEscaped(t *testing.T) {
	t.Parallel()
	for raw, want := range map[string]string{
		"a\r\n\x00": `a\r\n\x00`, "\xff\xc3": `\xff\xc3`, "\\xff\xff": `\\xff\xff`, "a\u202eb": `a\u202eb`, "\ufeff鍵": `\ufeff鍵`,
	} {
		if got := Text(raw); got != want || escapeNote(raw, got) == "" {
			t.Errorf("Text(%q) = %s, want %s and a note", raw, got, want)
		}
	}
}

// Different bytes never look the same: what has a note can be unescaped.
func TestEscapedTextKeepsEveryByte(t *testing.T) {
	t.Parallel()
	piece := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{`\`, "\xff", "\xe9\x8d", "\n", "\t", `\x41`, "\ufffd", "\u202e"}))
	rapid.Check(t, func(t *rapid.T) {
		raw := strings.Join(rapid.SliceOf(piece).Draw(t, "pieces"), "")
		for _, shown := range []string{Text(raw), Lines(raw)} {
			read := shown
			if escapeNote(raw, shown) != "" {
				read, _ = strconv.Unquote(`"` + strings.NewReplacer(`"`, `\"`, "\n", `\n`).Replace(shown) + `"`)
			}
			if read != raw || !utf8.ValidString(shown) {
				t.Fatalf("%q is shown as %q", raw, shown)
			}
		}
	})
}

func TestCutTextEndsWithAWholeCharacter(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.String().Draw(t, "text")
		cut := s[:rapid.IntRange(0, len(s)).Draw(t, "length")]
		got := TrimPartialRune(cut)
		if !utf8.ValidString(got) || len(cut)-len(got) >= utf8.UTFMax || utf8.ValidString(cut) && got != cut {
			t.Fatalf("%q becomes %q", cut, got)
		}
	})
}
