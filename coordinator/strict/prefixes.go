package strict

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ParameterName is the name of the setting: in CONFIG, in files, and as a flag.
const ParameterName = "strict-prefixes"

// Limits of the setting. Each key of a request is compared with every prefix.
const (
	MaxPrefixes    = 64
	MaxPrefixBytes = 128
)

// Prefixes is a set of prefixes of keys. It is never changed. The zero value matches no key.
type Prefixes struct{ sorted []string }

// Parse reads prefixes that blanks separate: "stock: lock:". Its errors continue the setting's name.
func Parse(text string) (Prefixes, error) {
	var all []string
	for prefix := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ' ' || r == '\t' }) {
		if err := checkPrefix(prefix); err != nil {
			return Prefixes{}, err
		}
		if !slices.Contains(all, prefix) {
			all = append(all, prefix)
		}
		if len(all) > MaxPrefixes {
			return Prefixes{}, fmt.Errorf("has more than %d prefixes: give the keys a common one", MaxPrefixes)
		}
	}
	slices.Sort(all)
	return Prefixes{all}, nil
}

// checkPrefix refuses what is more likely a mistake than the beginning of a key. Such a prefix would
// match no key, and so leave the keys that were meant unprotected, without any sign.
func checkPrefix(prefix string) error {
	switch {
	case len(prefix) > MaxPrefixBytes:
		return fmt.Errorf("has a prefix of %d bytes, and the limit is %d", len(prefix), MaxPrefixBytes)
	case !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, func(r rune) bool { return !unicode.IsPrint(r) }):
		return errors.New("must be printable text in UTF-8, with spaces between the prefixes")
	case strings.ContainsAny(prefix, `*?[]\`):
		return fmt.Errorf(`takes prefixes, not patterns such as '%s': leave out * ? [ ] and \`, prefix)
	case strings.ContainsAny(prefix, `,"'`):
		return fmt.Errorf("takes prefixes with spaces between them, and no commas or quotes as in '%s'", prefix)
	}
	return nil
}

// Match reports whether a key begins with one of the prefixes.
func (p Prefixes) Match(key []byte) bool {
	for _, prefix := range p.sorted {
		if len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}

// IsEmpty reports whether there is no prefix.
func (p Prefixes) IsEmpty() bool { return len(p.sorted) == 0 }

// Equal reports whether both have the same prefixes.
func (p Prefixes) Equal(other Prefixes) bool { return slices.Equal(p.sorted, other.sorted) }

// String returns the prefixes in the form that Parse reads. Equal sets have equal strings.
func (p Prefixes) String() string { return strings.Join(p.sorted, " ") }
