package syntax

import (
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
)

// Error is a syntax error.
type Error struct {
	Line    Line
	Message string
}

func (e *Error) Error() string { return fmt.Sprintf("%d: %s", e.Line, e.Message) }

// lexer splits a text into tokens. Names are parts of the text; strings are copies.
type lexer struct {
	text string
	at   int
	line Line
	err  *Error // set before the panic that ends parsing
}

const endOfText = -1

func (l *lexer) fail(message string) {
	l.err = &Error{l.line, message}
	panic(l.err)
}

func (l *lexer) failNear(message, near string) {
	near, _, _ = strings.Cut(near, "\x00")
	l.fail(message + " near '" + near + "'")
}

// peek returns the byte at an offset from the current one, or endOfText.
func (l *lexer) peek(offset int) int {
	if l.at+offset >= len(l.text) {
		return endOfText
	}
	return int(l.text[l.at+offset])
}

func isDigit(c int) bool   { return '0' <= c && c <= '9' }
func isNewline(c int) bool { return c == '\n' || c == '\r' }
func isWord(c int) bool    { return c == '_' || isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'z' }

func (l *lexer) skipWhile(is func(int) bool) {
	for is(l.peek(0)) {
		l.at++
	}
}

// skipNewline skips \n, \r, \r\n or \n\r.
func (l *lexer) skipNewline() {
	if isNewline(l.peek(1)) && l.peek(1) != l.peek(0) {
		l.at++
	}
	l.at++
	l.line++
}

func (l *lexer) skipSpace() {
	for {
		switch c := l.peek(0); {
		case isNewline(c):
			l.skipNewline()
		case c == ' ' || c == '\t' || c == '\v' || c == '\f':
			l.at++
		case c == '-' && l.peek(1) == '-':
			l.at += 2
			if level, ok := l.bracket('['); ok {
				l.longString(level, "comment")
			} else {
				l.skipWhile(func(c int) bool { return c != endOfText && !isNewline(c) })
			}
		default:
			return
		}
	}
}

func (l *lexer) scan() lexeme {
	l.skipSpace()
	start := l.at
	switch c := l.peek(0); {
	case c == endOfText:
		return lexeme{kind: tokenEOF}
	case isDigit(c) || c == '.' && isDigit(l.peek(1)):
		return l.number()
	case isWord(c):
		l.skipWhile(isWord)
		if keyword, ok := reserved[l.text[start:l.at]]; ok {
			return lexeme{kind: keyword}
		}
		return lexeme{kind: tokenName, text: l.text[start:l.at]}
	case c == '"' || c == '\'':
		return l.quotedString()
	case c == '[':
		if level, ok := l.bracket('['); ok {
			return l.longString(level, "string")
		} else if level > 0 {
			l.failNear("invalid long string delimiter", l.text[start:start+1+level])
		}
	case c == '.' && l.peek(1) == '.' && l.peek(2) == '.':
		l.at += 3
		return lexeme{kind: tokenDots}
	case l.peek(1) == '=' || l.peek(1) == '.':
		if operator, ok := reserved[l.text[start:start+2]]; ok {
			l.at += 2
			return lexeme{kind: operator}
		}
	}
	l.at++
	return lexeme{kind: Token(l.text[start])}
}

// number reads everything that could belong to a numeral, so that 3x is an error and not two tokens.
func (l *lexer) number() lexeme {
	start := l.at
	l.skipWhile(func(c int) bool { return isDigit(c) || c == '.' })
	if l.peek(0)|0x20 == 'e' && (l.peek(1) == '+' || l.peek(1) == '-') {
		l.at += 2
	}
	l.skipWhile(isWord)
	text := l.text[start:l.at]
	f, ok := number.Parse(text)
	if !ok {
		l.failNear("malformed number", text)
	}
	return lexeme{kind: tokenNumber, text: text, number: f}
}

// bracket reports whether a long bracket such as [==[ or ]==] begins here, and counts its equal signs.
func (l *lexer) bracket(c int) (level int, ok bool) {
	if l.peek(0) != c {
		return 0, false
	}
	for l.peek(1+level) == '=' {
		level++
	}
	return level, l.peek(1+level) == c
}

func (l *lexer) longString(level int, what string) lexeme {
	opening := l.text[l.at : l.at+level+2]
	if l.at += len(opening); isNewline(l.peek(0)) {
		l.skipNewline()
	}
	var text []byte
	for {
		if n, ok := l.bracket(']'); ok && n == level {
			l.at += len(opening)
			return lexeme{kind: tokenString, text: string(text), opening: opening, closing: l.text[l.at-len(opening) : l.at]}
		}
		switch c := l.peek(0); {
		case c == endOfText:
			l.failNear("unfinished long "+what, tokenEOF.String())
		case isNewline(c):
			l.skipNewline()
			text = append(text, '\n')
		default:
			l.at++
			text = append(text, byte(c))
		}
	}
}

func (l *lexer) quotedString() lexeme {
	quote := l.text[l.at : l.at+1]
	l.at++
	text := make([]byte, 0, 64)
	for {
		switch c := l.peek(0); {
		case c == int(quote[0]):
			l.at++
			return lexeme{kind: tokenString, text: string(text), opening: quote, closing: quote}
		case c == endOfText || c == '\\' && l.peek(1) == endOfText:
			l.failNear("unfinished string", tokenEOF.String())
		case isNewline(c):
			l.failNear("unfinished string", quote+string(text))
		case c == '\\':
			l.at++
			if c = l.escape(); c > 0xff {
				l.failNear("escape sequence too large", quote+string(text))
			}
			text = append(text, byte(c))
		default:
			l.at++
			text = append(text, byte(c))
		}
	}
}

// escape reads what follows a backslash. An unknown escape stands for its own character.
func (l *lexer) escape() int {
	c := l.peek(0)
	switch {
	case isNewline(c):
		l.skipNewline()
		return '\n'
	case isDigit(c):
		code := 0
		for digits := 0; digits < 3 && isDigit(l.peek(0)); digits++ {
			code = 10*code + l.peek(0) - '0'
			l.at++
		}
		return code
	}
	l.at++
	if i := strings.IndexByte("abfnrtv", byte(c)); i >= 0 {
		return int("\a\b\f\n\r\t\v"[i])
	}
	return c
}
