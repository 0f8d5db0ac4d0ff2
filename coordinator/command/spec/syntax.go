package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Argument is a node in the argument tree of COMMAND DOCS, from which redis-cli makes its hints.
type Argument struct {
	Name  string
	Type  string // a value of valueTypes, or "pure-token", "block" or "oneof"
	Token string // the keyword before the value, or the keyword that a "pure-token" is

	Since, DeprecatedSince string
	KeySpec                int // the index in Spec.Keys that locates a key

	Optional      bool
	Multiple      bool
	MultipleToken bool // the token is repeated with each value

	Arguments []Argument // of a "block" or "oneof"
}

// valueTypes maps the type suffixes of the syntax to the types of COMMAND DOCS.
var valueTypes = map[string]string{
	"string": "string", "key": "key", "int": "integer", "double": "double", "pattern": "pattern", "time": "unix-time",
}

// ParseSyntax parses the argument grammar of a command that has keySpecs key specifications. The
// grammar reads like a usage line, such as "key element [RANK rank:int]":
//
//	member             a string; "key" alone is a key
//	count:int          a value of another type: key, int, double, pattern or time
//	NX   '*'           a keyword, in quotes unless it is in upper case
//	COUNT count:int    a value, or a group in parentheses, after a keyword
//	(field value)      a group of arguments
//	(LEFT | RIGHT)     a group of alternatives
//	[NX]   [NX | XX]   an optional argument or group
//	member...          one or more times
//	[GET pattern]...   any number of times, with the keyword each time
//
// Three more forms only add details to COMMAND DOCS:
//
//	where=(LEFT | RIGHT)   names a group or keyword, by default left_right
//	[GET]@6.2.0            Redis has the argument since that version; @-6.2.0: deprecated since
//	pattern#1              is located by Keys[1]; by default the n-th key is located by Keys[n]
func ParseSyntax(syntax string, keySpecs int) ([]Argument, error) {
	p := parser{keySpecs: keySpecs}
	for rest := strings.TrimSpace(syntax); rest != ""; {
		word := lexeme.FindString(rest)
		if word == "" {
			return nil, fmt.Errorf("syntax: unexpected %q", rest)
		}
		p.words, rest = append(p.words, word), strings.TrimSpace(rest[len(word):])
	}
	args := p.sequence()
	if len(p.words) > 0 {
		p.failf("unexpected %q", p.peek())
	}
	return args, p.err
}

var lexeme = regexp.MustCompile(`^(?:[\[\]()|]|\.\.\.|'[^']*'|#\d+|@-?\d+(?:\.\d+)*|\w[\w/:-]*=?)`)

// parser is a recursive descent parser. After an error it has no words left.
type parser struct {
	words    []string
	keySpecs int
	keys     int // the number of key arguments so far
	err      error
}

func (p *parser) failf(format string, args ...any) {
	p.words, p.err = nil, cmp.Or(p.err, fmt.Errorf("syntax: "+format, args...))
}

// peek returns the next word; "" at the end.
func (p *parser) peek() string {
	if len(p.words) == 0 {
		return ""
	}
	return p.words[0]
}

func (p *parser) next() string {
	word := p.peek()
	p.words = p.words[min(1, len(p.words)):]
	return word
}

// sequence parses arguments up to the end of a group or an alternative.
func (p *parser) sequence() (args []Argument) {
	for !strings.Contains("|)]", p.peek()) { // true of "" too
		args = append(args, p.argument())
	}
	return args
}

func (p *parser) argument() (a Argument) {
	name := ""
	if strings.HasSuffix(p.peek(), "=") {
		name = strings.TrimSuffix(p.next(), "=")
	}
	word := p.next()
	switch {
	case isKeyword(word) && name == "" && p.atValue():
		a = p.argument()
		a.Token = strings.Trim(word, "'")
		return a
	case isKeyword(word):
		a = Argument{Name: strings.ToLower(word), Type: "pure-token", Token: strings.Trim(word, "'")}
	case word == "(":
		a = p.group(")")
	case word == "[":
		if a = p.group("]"); name == "" && len(a.Arguments) == 1 {
			a = a.Arguments[0]
		}
		a.Optional = true
	case isValue(word):
		a = p.value(word)
	default:
		p.failf("unexpected %q", word)
	}
	a.Name = cmp.Or(name, a.Name)
	p.suffixes(&a)
	return a
}

func isKeyword(word string) bool {
	return word != "" && (word[0] == '\'' || word[0] >= 'A' && word[0] <= 'Z')
}

func isValue(word string) bool { return word != "" && word[0] >= 'a' && word[0] <= 'z' }

// atValue reports whether a value or a group in parentheses comes next.
func (p *parser) atValue() bool {
	if strings.HasSuffix(p.peek(), "=") {
		return len(p.words) > 1 && p.words[1] == "("
	}
	return p.peek() == "(" || isValue(p.peek())
}

// group parses a block or a list of alternatives, and its closing bracket.
func (p *parser) group(closing string) Argument {
	a := Argument{Type: "block", Arguments: p.sequence()}
	for n := 1; p.peek() == "|"; n++ {
		p.next()
		more := p.sequence()
		if len(a.Arguments) != n || len(more) != 1 {
			p.failf("an alternative is not one argument: put it in parentheses")
		}
		a.Type, a.Arguments = "oneof", append(a.Arguments, more...)
	}
	if p.next() != closing || len(a.Arguments) == 0 {
		p.failf("a group is empty, or does not end with %q", closing)
	}
	names := make([]string, len(a.Arguments))
	for i := range names {
		names[i] = a.Arguments[i].Name
	}
	a.Name = strings.Join(names, "_")
	return a
}

func (p *parser) value(word string) Argument {
	a := Argument{Name: word, Type: "string"}
	if i := strings.LastIndexByte(word, ':'); i >= 0 {
		a.Name, a.Type = word[:i], valueTypes[word[i+1:]]
	} else if word == "key" {
		a.Type = "key"
	}
	switch {
	case a.Type == "":
		p.failf("unknown type in %q", word)
	case a.Type == "key" && p.keySpecs == 0:
		p.failf("%q is a key, but there are no Keys", word)
	case a.Type == "key":
		a.KeySpec = min(p.keys, p.keySpecs-1)
		p.keys++
	}
	return a
}

func (p *parser) suffixes(a *Argument) {
	for {
		switch word := p.peek(); {
		case word == "...":
			a.Multiple, a.MultipleToken = true, a.Token != ""
		case strings.HasPrefix(word, "@-"):
			a.DeprecatedSince = word[2:]
		case strings.HasPrefix(word, "@"):
			a.Since = word[1:]
		case strings.HasPrefix(word, "#"):
			if a.KeySpec, _ = strconv.Atoi(word[1:]); a.KeySpec >= p.keySpecs {
				p.failf("there is no Keys[%d]", a.KeySpec)
			}
		default:
			return
		}
		p.next()
	}
}

// Usage returns arguments as HELP shows them: "<key> [COUNT <count>]".
func Usage(args []Argument) string { return joinUsage(args, " ") }

func joinUsage(args []Argument, separator string) string {
	parts := make([]string, len(args))
	for i := range args {
		parts[i] = args[i].usage()
	}
	return strings.Join(parts, separator)
}

func (a *Argument) usage() string {
	var text string
	switch a.Type {
	case "pure-token":
		text = cmp.Or(a.Token, `""`)
	case "block":
		text = joinUsage(a.Arguments, " ")
	case "oneof":
		if text = joinUsage(a.Arguments, " | "); !a.Optional || a.Token != "" || a.Multiple {
			text = "(" + text + ")"
		}
	default:
		text = "<" + a.Name + ">"
	}
	if a.Token != "" && a.Type != "pure-token" {
		text = a.Token + " " + text
	}
	if a.Multiple && !a.MultipleToken {
		text += " ..."
	}
	if a.Optional {
		text = "[" + text + "]"
	}
	if a.MultipleToken {
		text += " ..."
	}
	return text
}
