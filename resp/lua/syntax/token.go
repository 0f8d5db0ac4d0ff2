package syntax

import "fmt"

// Token is a kind of token. A token of one character is that character, such as '+'.
type Token int16

// The other tokens.
const (
	And Token = 256 + iota
	tokenBreak
	tokenDo
	tokenElse
	tokenElseif
	tokenEnd
	tokenFalse
	tokenFor
	tokenFunction
	tokenIf
	tokenIn
	tokenLocal
	tokenNil
	Not
	Or
	tokenRepeat
	tokenReturn
	tokenThen
	tokenTrue
	tokenUntil
	tokenWhile
	tokenConcat
	tokenDots
	Equal
	GreaterOrEqual
	LessOrEqual
	NotEqual
	tokenNumber
	tokenName
	tokenString
	tokenEOF
)

var tokenTexts = [...]string{
	"and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in", "local", "nil", "not", "or",
	"repeat", "return", "then", "true", "until", "while", "..", "...", "==", ">=", "<=", "~=",
	"<number>", "<name>", "<string>", "<eof>",
}

// reserved has the keywords, and the operators of several characters.
var reserved = func() map[string]Token {
	all := map[string]Token{}
	for t := And; t < tokenNumber; t++ {
		all[t.String()] = t
	}
	return all
}()

func (t Token) String() string {
	switch {
	case t >= And:
		return tokenTexts[t-And]
	case t < ' ' || t == 0x7f:
		return fmt.Sprintf("char(%d)", int(t))
	}
	return string([]byte{byte(t)})
}

// lexeme is a token with its value.
type lexeme struct {
	kind   Token
	text   string // of a name or a number; of a string, without its delimiters
	number float64
	// The delimiters of a string.
	opening, closing string
}

// String returns the token as an error message shows it.
func (l lexeme) String() string {
	if l.kind == tokenName || l.kind == tokenNumber || l.kind == tokenString {
		return l.opening + l.text + l.closing
	}
	return l.kind.String()
}
