package frame

import (
	"html/template"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Keys and values are any bytes. Plain text is shown as it is, so that a user can copy it. Anything else is
// escaped as a whole, and a note beside it says so: otherwise the byte \xff would look like these four characters.

// Text makes any bytes readable on one line.
func Text(s string) string {
	if isPlain(s, "") {
		return s
	}
	return Escape(s)
}

// Lines is [Text] for a value whose line breaks and tabs are to be seen as such.
func Lines(s string) string {
	if isPlain(s, "\n\t") {
		return s
	}
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = Escape(lines[i])
	}
	return strings.Join(lines, "\n")
}

// escapeNote returns the note for bytes that [Text] or [Lines] has shown as something else.
func escapeNote(raw, shown string) template.HTML {
	if raw == shown {
		return ""
	}
	return `<span class="note" title="This is not plain text. Its other bytes and its backslashes are escaped, as in \xff and \\.">escaped</span>`
}

// Escape escapes, as Go does, backslashes and all that is not plain text.
func Escape(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		_, size := utf8.DecodeRuneInString(s)
		if char := s[:size]; char == `\` || !isPlain(char, "") {
			quoted := strconv.QuoteToASCII(char)
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			b.WriteString(char)
		}
		s = s[size:]
	}
	return b.String()
}

// isPlain reports whether s is UTF-8, and has no hidden characters other than those allowed.
func isPlain(s, allowed string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(c rune) bool { return isHidden(c) && !strings.ContainsRune(allowed, c) })
}

// spellingMarks are the format characters that ordinary words and emoji need: the soft hyphen, the joiners, the marks of
// direction, and the tags of flags. None of them reverses other text.
var spellingMarks = &unicode.RangeTable{
	R16: []unicode.Range16{{Lo: 0xad, Hi: 0xad, Stride: 1}, {Lo: 0x61c, Hi: 0x61c, Stride: 1}, {Lo: 0x200c, Hi: 0x200f, Stride: 1}},
	R32: []unicode.Range32{{Lo: 0xe0020, Hi: 0xe007f, Stride: 1}},
}

// isHidden reports whether a browser would drop a character, or let it change how other text looks.
func isHidden(c rune) bool {
	return unicode.In(c, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) && !unicode.Is(spellingMarks, c)
}

// TrimPartialRune returns a string that was cut without the part of a UTF-8 character at its end.
func TrimPartialRune(s string) string {
	for at := len(s) - 1; at >= 0 && at > len(s)-utf8.UTFMax; at-- {
		if utf8.RuneStart(s[at]) && !utf8.FullRuneInString(s[at:]) {
			return s[:at]
		}
	}
	return s
}
