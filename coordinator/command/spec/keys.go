package spec

import (
	"strconv"
	"strings"
)

// Keys say where the keys of a command are. Positions count from the command's name, which is 0.
type Keys []KeySpec

// KeySpec locates some keys of a command: it is a key specification of COMMAND INFO. The functions
// of this file construct the different forms.
type KeySpec struct {
	// Access says what the command does to the keys, in the flags of COMMAND INFO: one of RO
	// (read only), RW (read and write), OW (overwrite) and RM (remove), followed by any of access
	// (returns data), update, insert and delete.
	Access string

	Index   int    // where the keys begin, or where clients begin to search for Keyword
	Keyword string // if set, the keys follow this argument
	Counted bool   // the argument at Index is the number of keys, which follow it

	LastKey int // the last key, relative to the first; negative: relative to the end of the arguments
	Step    int // from one key to the next; 0: the positions are unknown to clients
	Limit   int // 2: only the first half of the remaining arguments are keys

	find      func(args [][]byte) int
	accessFor func(args [][]byte) string
}

// Key is one key at a fixed position.
func Key(at int, access string) KeySpec { return KeySpec{Access: access, Index: at, Step: 1} }

// VariableKey is one key at a fixed position, to which the command does less with some options than
// access says. accessFor returns the flags for given arguments.
func VariableKey(at int, access string, accessFor func(args [][]byte) string) KeySpec {
	return KeySpec{Access: access + " variable_flags", Index: at, Step: 1, accessFor: accessFor}
}

// KeyRange is every step-th argument from first to last. A negative last counts from the end: -1 is
// the last argument.
func KeyRange(first, last, step int, access string) KeySpec {
	if last >= 0 {
		last -= first
	}
	return KeySpec{Access: access, Index: first, LastKey: last, Step: step}
}

// CountedKeys are keys that follow their number, which is at a fixed position.
func CountedKeys(at int, access string) KeySpec {
	return KeySpec{Access: access, Index: at, Counted: true, Step: 1}
}

// CountedPairs are pairs of key and value that follow their number, which is at a fixed position.
func CountedPairs(at int, access string) KeySpec {
	return KeySpec{Access: access, Index: at, Counted: true, Step: 2}
}

// KeyAfter is one key after an optional keyword, which is searched for from a position on.
func KeyAfter(keyword string, from int, access string) KeySpec {
	return KeySpec{Access: access, Index: from, Keyword: keyword, Step: 1}
}

// KeysAfter are all arguments after a keyword, or with a limit of 2 the first half of them.
func KeysAfter(keyword string, from, limit int, access string) KeySpec {
	return KeySpec{Access: access, Index: from, Keyword: keyword, LastKey: -1, Step: 1, Limit: limit}
}

// LocatedBy returns keys after a keyword that an earlier argument may happen to equal. find is the
// command's own parser: it returns the position of the first key, or 0 to search for the keyword.
func LocatedBy(find func(args [][]byte) int, k KeySpec) KeySpec {
	k.find = find
	return k
}

// UnknownKeys are keys that only the command's own parser can locate. find returns the position of
// one key, or 0; it is nil for keys that are not arguments at all, as those of SORT's BY.
func UnknownKeys(find func(args [][]byte) int, access string) KeySpec {
	return KeySpec{Access: access, find: find}
}

// AccessFor returns what the command does to the keys if it has these arguments.
func (k *KeySpec) AccessFor(args [][]byte) string {
	if k.accessFor != nil {
		return k.accessFor(args)
	}
	return k.Access
}

// Unknown reports whether clients cannot locate the keys.
func (k *KeySpec) Unknown() bool { return k.Step == 0 }

// Fixed reports whether the keys can be located without looking at any argument.
func (k *KeySpec) Fixed() bool { return !k.Counted && !k.Unknown() && k.Keyword == "" }

// Optional reports whether the keyword may be missing, and its key with it.
func (k *KeySpec) Optional() bool { return k.Keyword != "" && k.LastKey == 0 }

// Last returns the position of the last of Fixed keys; a negative one counts from the end.
func (k *KeySpec) Last() int {
	if k.LastKey < 0 {
		return k.LastKey
	}
	return k.Index + k.LastKey
}

// Range returns the positions of the first and the last key in args, and the step between keys.
// last is less than first if there are no keys, or fewer than the arguments announce.
func (k *KeySpec) Range(args [][]byte) (first, last, step int) {
	switch {
	case k.Fixed():
		if last = k.Last(); last < 0 {
			last += len(args)
		}
		return k.Index, last, k.Step
	case k.Counted:
		first = k.Index + 1
		if n := atoi(args[k.Index]); n >= 1 && n <= (len(args)-first)/k.Step {
			return first, first + (n-1)*k.Step, k.Step
		}
		return first, first - 1, 1
	case k.Keyword != "":
		if first = k.afterKeyword(args); first > 0 {
			if last = first; !k.Optional() {
				last = first - 1 + (len(args)-first)/max(k.Limit, 1)
			}
			return first, last, 1
		}
	case k.find != nil:
		if at := k.find(args); at > 0 {
			return at, at, 1
		}
	}
	return 1, 0, 1
}

// afterKeyword returns the position of the argument after the keyword, or 0.
func (k *KeySpec) afterKeyword(args [][]byte) int {
	if k.find != nil {
		if at := k.find(args); at > 0 {
			return at
		}
	}
	for i := max(k.Index, 1); i < len(args)-1; i++ {
		if len(args[i]) == len(k.Keyword) && strings.EqualFold(string(args[i]), k.Keyword) {
			return i + 1
		}
	}
	return 0
}

// atoi reads a number of keys as Redis does, with C's atoi: it ignores what follows the digits, and
// keeps 32 bits.
func atoi(b []byte) int {
	text := strings.TrimLeft(string(b), " \t\n\v\f\r")
	end := 0
	for end < len(text) && (text[end] >= '0' && text[end] <= '9' || end == 0 && (text[0] == '-' || text[0] == '+')) {
		end++
	}
	n, _ := strconv.ParseInt(text[:end], 10, 64) // 0 without digits, and saturated on overflow
	return int(int32(n))
}
