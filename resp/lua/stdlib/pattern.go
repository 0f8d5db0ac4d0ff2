package stdlib

import (
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// This file matches Lua's patterns by backtracking. A pattern is not checked beforehand: as in Lua 5.1,
// a malformed part is an error only if the match gets there.

const (
	maxCaptures   = 32
	maxMatchDepth = 100_000 // calls of match inside each other
	matchSize     = 256     // bytes of Go's stack for each

	unfinished = -1 // the length of a capture that is still open
	ofPosition = -2 // and of (), which captures a position
)

type capture struct{ at, size int }

type matcher struct {
	th       *vm.Thread
	s, p     string
	level    int // captures so far
	captures [maxCaptures]capture
	depth    int
	deepest  int // depth so far
}

// pat returns a byte of the pattern; 0 after its end.
func (m *matcher) pat(i int) byte {
	if i < len(m.p) {
		return m.p[i]
	}
	return 0
}

// match matches the pattern from p on against the subject from s on, and returns where the
// match ends; -1 if there is none.
func (m *matcher) match(s, p int) int {
	if m.depth++; m.depth > maxMatchDepth {
		m.th.Fail("pattern too complex")
	}
	if m.depth > m.deepest {
		if m.deepest = m.depth; m.depth%1024 == 0 {
			m.th.Allocate(m.depth * matchSize)
		}
	}
	end := m.items(s, p)
	m.depth--
	return end
}

func (m *matcher) items(s, p int) int {
	for {
		m.th.Work(1)
		switch m.pat(p) {
		case '(':
			if m.pat(p+1) == ')' {
				return m.open(s, p+2, ofPosition)
			}
			return m.open(s, p+1, unfinished)
		case ')':
			return m.close(s, p+1)
		case 0:
			return s
		case '$':
			if p+1 == len(m.p) {
				if s == len(m.s) {
					return s
				}
				return -1
			}
		case '%':
			next, after, special := m.escaped(s, p)
			if special {
				if next < 0 {
					return -1
				}
				s, p = next, after
				continue
			}
		}
		end := m.classEnd(p)
		fits := s < len(m.s) && m.single(m.s[s], p, end)
		switch m.pat(end) {
		case '?':
			if fits {
				if e := m.match(s+1, end+1); e >= 0 {
					return e
				}
			}
			p = end + 1
		case '*':
			return m.most(s, p, end)
		case '+':
			if !fits {
				return -1
			}
			return m.most(s+1, p, end)
		case '-':
			return m.fewest(s, p, end)
		default:
			if !fits {
				return -1
			}
			s, p = s+1, end
		}
	}
}

// escaped matches %b, %f and %1. It returns where the subject and the pattern go on.
func (m *matcher) escaped(s, p int) (next, after int, special bool) {
	switch c := m.pat(p + 1); {
	case c == 'b':
		return m.balance(s, p+2), p + 4, true
	case c == 'f':
		p += 2
		if m.pat(p) != '[' {
			m.th.Fail("missing '[' after '%%f' in pattern")
		}
		end := m.classEnd(p)
		var before, here byte
		if s > 0 {
			before = m.s[s-1]
		}
		if s < len(m.s) {
			here = m.s[s]
		}
		if m.inSet(before, p, end-1) || !m.inSet(here, p, end-1) {
			s = -1
		}
		return s, end, true
	case '0' <= c && c <= '9':
		captured := m.captures[m.captureIndex(c)]
		text := m.s[captured.at:]
		if captured.size >= 0 {
			text = text[:captured.size]
		}
		m.th.Scan(len(text))
		if captured.size < 0 || !strings.HasPrefix(m.s[s:], text) {
			return -1, 0, true
		}
		return s + len(text), p + 2, true
	}
	return 0, 0, false
}

func (m *matcher) captureIndex(c byte) int {
	i := int(c) - '1'
	if i < 0 || i >= m.level || m.captures[i].size == unfinished {
		m.th.Fail("invalid capture index")
	}
	return i
}

func (m *matcher) balance(s, p int) int {
	if p+1 >= len(m.p) {
		m.th.Fail("unbalanced pattern")
	}
	if s >= len(m.s) || m.s[s] != m.p[p] {
		return -1
	}
	open := 1
	for s++; s < len(m.s); s++ {
		m.th.Work(1)
		if m.s[s] == m.p[p+1] {
			if open--; open == 0 {
				return s + 1
			}
		} else if m.s[s] == m.p[p] {
			open++
		}
	}
	return -1
}

func (m *matcher) most(s, p, end int) int {
	n := 0
	for s+n < len(m.s) && m.single(m.s[s+n], p, end) {
		n++
	}
	m.th.Scan(n)
	for ; n >= 0; n-- {
		if e := m.match(s+n, end+1); e >= 0 {
			return e
		}
	}
	return -1
}

func (m *matcher) fewest(s, p, end int) int {
	for {
		if e := m.match(s, end+1); e >= 0 {
			return e
		}
		if s >= len(m.s) || !m.single(m.s[s], p, end) {
			return -1
		}
		s++
	}
}

func (m *matcher) open(s, p, size int) int {
	if m.level >= maxCaptures {
		m.th.Fail("too many captures")
	}
	m.captures[m.level] = capture{s, size}
	m.level++
	e := m.match(s, p)
	if e < 0 {
		m.level--
	}
	return e
}

func (m *matcher) close(s, p int) int {
	i := m.level - 1
	for ; i >= 0 && m.captures[i].size != unfinished; i-- {
	}
	if i < 0 {
		m.th.Fail("invalid pattern capture")
	}
	m.captures[i].size = s - m.captures[i].at
	e := m.match(s, p)
	if e < 0 {
		m.captures[i].size = unfinished
	}
	return e
}

// classEnd returns the end of the character class that begins at p.
func (m *matcher) classEnd(p int) int {
	c := m.pat(p)
	p++
	switch c {
	case '%':
		if p >= len(m.p) {
			m.th.Fail("malformed pattern (ends with '%%')")
		}
		return p + 1
	case '[':
		if m.pat(p) == '^' {
			p++
		}
		for first := true; first || m.pat(p) != ']'; first = false {
			if p >= len(m.p) {
				m.th.Fail("malformed pattern (missing ']')")
			}
			m.th.Work(1)
			c := m.pat(p)
			if p++; c == '%' && p < len(m.p) {
				p++
			}
		}
		return p + 1
	}
	return p
}

// single reports whether a character fits the class from p to end.
func (m *matcher) single(c byte, p, end int) bool {
	switch m.p[p] {
	case '.':
		return true
	case '%':
		return isClass(c, m.p[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return m.p[p] == c
}

// inSet reports whether a character is in the set from p to end, which is its closing bracket.
func (m *matcher) inSet(c byte, p, end int) bool {
	m.th.Scan(end - p)
	in := true
	if p++; m.pat(p) == '^' {
		in = false
		p++
	}
	for ; p < end; p++ {
		switch {
		case m.p[p] == '%':
			if p++; isClass(c, m.pat(p)) {
				return in
			}
		case m.pat(p+1) == '-' && p+2 < end:
			if m.p[p] <= c && c <= m.p[p+2] {
				return in
			}
			p += 2
		case m.p[p] == c:
			return in
		}
	}
	return !in
}

// isClass reports whether a character is in a class such as %a.
func isClass(c, class byte) bool {
	letter := 'a' <= c|0x20 && c|0x20 <= 'z'
	digit := '0' <= c && c <= '9'
	var is bool
	switch class | 0x20 {
	case 'a':
		is = letter
	case 'c':
		is = c < ' ' || c == 0x7f
	case 'd':
		is = digit
	case 'l':
		is = letter && c >= 'a'
	case 'p':
		is = '!' <= c && c <= '~' && !letter && !digit
	case 's':
		is = strings.IndexByte(number.Spaces, c) >= 0
	case 'u':
		is = letter && c <= 'Z'
	case 'w':
		is = letter || digit
	case 'x':
		is = digit || 'a' <= c|0x20 && c|0x20 <= 'f'
	case 'z':
		is = c == 0
	default:
		return class == c
	}
	if class < 'a' { // a capital letter is the complement
		return !is
	}
	return is
}

// captured returns what a capture holds. If there are no captures, the first one is all of the match.
func (m *matcher) captured(i, from, to int) vm.Value {
	if i >= m.level {
		if i > 0 {
			m.th.Fail("invalid capture index")
		}
		return m.th.Substring(m.s[from:to])
	}
	switch c := m.captures[i]; c.size {
	case unfinished:
		m.th.Fail("unfinished capture")
	case ofPosition:
		return vm.Int(c.at + 1)
	}
	c := m.captures[i]
	return m.th.Substring(m.s[c.at : c.at+c.size])
}

// push pushes all captures. whole says that the match itself stands for them if there are none.
func (m *matcher) push(from, to int, whole bool) int {
	n := m.level
	if n == 0 && whole {
		n = 1
	}
	for i := range n {
		m.th.Push(m.captured(i, from, to))
	}
	return n
}
