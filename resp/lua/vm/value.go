package vm

import (
	"fmt"
	"strings"
	"unsafe"

	"github.com/dynaring/dynaring/resp/lua/number"
)

// Kind is the type of a Lua value.
type Kind uint8

// The types of Lua.
const (
	KindNil Kind = iota
	KindBoolean
	KindNumber
	KindString
	KindTable
	KindFunction
	KindUserdata
	KindThread
)

// String returns the name that Lua's function type gives.
func (k Kind) String() string {
	return [...]string{"nil", "boolean", "number", "string", "table", "function", "userdata", "thread"}[k]
}

// Value is a Lua value. The zero Value is nil.
//
// It takes two words and holds a number without an allocation, which an interface could not.
type Value struct {
	ref *header // of the object; for other kinds one of the tags below
	n   float64
}

// header is the first field of every object, so a pointer to the header is a pointer to the object.
// The casts that rely on this are all in this file.
type header struct {
	kind Kind
	// frozen says that a table is read-only, or that a string is shared between machines.
	frozen bool
	mark   uint16 // the last census that has reached the object
}

var (
	numberTag = header{kind: KindNumber}
	trueTag   = header{kind: KindBoolean}
	falseTag  = header{kind: KindBoolean}
	nullTag   = header{kind: KindUserdata}
)

// Values without state. Null is the only userdata: C's null pointer, which scripts know as cjson.null.
var (
	Nil   Value
	True  = Value{ref: &trueTag}
	False = Value{ref: &falseTag}
	Null  = Value{ref: &nullTag}
)

func (v Value) str() *str           { return (*str)(unsafe.Pointer(v.ref)) }
func (v Value) table() *Table       { return (*Table)(unsafe.Pointer(v.ref)) }
func (v Value) function() *Function { return (*Function)(unsafe.Pointer(v.ref)) }
func (v Value) thread() *Thread     { return (*Thread)(unsafe.Pointer(v.ref)) }
func (v Value) address() uintptr    { return uintptr(unsafe.Pointer(v.ref)) }

// Number returns a number.
func Number(f float64) Value { return Value{&numberTag, f} }

// Int returns an integer as a number.
func Int(i int) Value { return Number(float64(i)) }

// Bool returns a boolean.
func Bool(b bool) Value {
	if b {
		return Value{ref: &trueTag}
	}
	return Value{ref: &falseTag}
}

// Kind returns the type of the value.
func (v Value) Kind() Kind {
	if v.ref == nil {
		return KindNil
	}
	return v.ref.kind
}

func (v Value) is(k Kind) bool { return v.ref != nil && v.ref.kind == k }
func (v Value) isNumber() bool { return v.ref == &numberTag }

// IsNil reports whether the value is nil.
func (v Value) IsNil() bool { return v.ref == nil }

// IsTrue reports whether a condition takes the value for true: all but nil and false.
func (v Value) IsTrue() bool { return v.ref != nil && v.ref != &falseTag }

// AsNumber returns the value if it is a number.
func (v Value) AsNumber() (float64, bool) { return v.n, v.isNumber() }

// AsString returns the value if it is a string.
func (v Value) AsString() (string, bool) {
	if !v.is(KindString) {
		return "", false
	}
	return v.str().text, true
}

// AsTable returns the value if it is a table.
func (v Value) AsTable() (*Table, bool) {
	if !v.is(KindTable) {
		return nil, false
	}
	return v.table(), true
}

// AsThread returns the value if it is a coroutine.
func (v Value) AsThread() (*Thread, bool) {
	if !v.is(KindThread) {
		return nil, false
	}
	return v.thread(), true
}

// ToNumber is AsNumber with Lua's coercion of strings.
func (v Value) ToNumber() (float64, bool) {
	if v.is(KindString) {
		return number.Parse(v.str().text)
	}
	return v.AsNumber()
}

// ToString is AsString with Lua's coercion of numbers.
func (v Value) ToString() (string, bool) {
	if v.isNumber() {
		return number.Format(v.n), true
	}
	return v.AsString()
}

// String returns what tostring gives for a value without a metatable.
func (v Value) String() string {
	switch v.Kind() {
	case KindNil:
		return "nil"
	case KindBoolean:
		return fmt.Sprint(v.IsTrue())
	case KindUserdata:
		return "userdata: (nil)"
	case KindNumber, KindString:
		s, _ := v.ToString()
		return s
	}
	return fmt.Sprintf("%s: %#x", v.Kind(), v.address())
}

// RawEqual is == without metamethods.
func RawEqual(a, b Value) bool {
	if a.ref == b.ref {
		return a.n == b.n
	}
	return a.is(KindString) && b.is(KindString) && a.str().text == b.str().text
}

// str is a string. Strings are not interned: most are never compared or used as keys.
type str struct {
	header
	hashed uint32 // 0: not computed yet
	text   string
}

func (s *str) value() Value { return Value{ref: &s.header} }

func (s *str) hash() uint32 {
	if s.hashed == 0 && !s.frozen {
		s.hashed = hashString(s.text)
	}
	return s.hashed
}

// freeze makes the string safe for concurrent use: nothing writes to it from now on.
func (s *str) freeze() {
	if !s.frozen {
		s.hash()
		s.frozen = true
	}
}

// Literal returns a string for the constants of a Proto, whose size includes it.
func Literal(s string) Value { return (&str{header: header{kind: KindString}, text: s}).value() }

// Constant returns a string that all machines may share. It counts toward no memory limit.
func Constant(s string) Value {
	v := Literal(s)
	v.str().freeze()
	return v
}

// characters are the strings of one byte, which loops over a text would allocate again and again.
var characters = func() (all [256]Value) {
	for c := range all {
		all[c] = Constant(string([]byte{byte(c)}))
	}
	return all
}()

// String returns a string that keeps s. For a part of a longer string, use Substring.
func (th *Thread) String(s string) Value {
	if len(s) == 1 {
		return characters[s[0]]
	}
	th.Allocate(stringSize + len(s))
	return Literal(s)
}

// Substring returns a copy of s, so that the string that s is a part of can be freed.
func (th *Thread) Substring(s string) Value {
	if len(s) == 1 {
		return characters[s[0]]
	}
	th.Allocate(stringSize + len(s))
	return Literal(strings.Clone(s))
}

// Bytes returns a copy of b as a string.
func (th *Thread) Bytes(b []byte) Value {
	if len(b) == 1 {
		return characters[b[0]]
	}
	th.Allocate(stringSize + len(b))
	return Literal(string(b))
}
