package stdlib

import (
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/dynaring/dynaring/resp/lua/vm"
)

// Functions are native functions by name.
type Functions map[string]vm.Native

// Table returns a new table with the functions.
func (f Functions) Table(th *vm.Thread) *vm.Table {
	t := th.NewTable(0, len(f))
	f.addTo(th, t)
	return t
}

// addTo adds the functions in a fixed order, so that pairs gives the same one on every node.
func (f Functions) addTo(th *vm.Thread, t *vm.Table) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		th.SetField(t, name, th.NewNative(f[name]))
	}
}

// State is what scripts can change in the libraries of one machine.
type State struct {
	random random
	json   jsonOptions
}

// Reset undoes what a script has changed.
func (s *State) Reset() {
	s.json = defaultJSON
	s.random.seed(rand.Int32())
}

// Open adds the libraries to the globals of a thread's machine. Their tables are read-only.
func Open(th *vm.Thread) *State {
	m, s := th.Machine(), new(State)
	baseFunctions(th).addTo(th, m.Globals)
	th.SetField(m.Globals, "_G", m.Globals.Value())
	th.SetField(m.Globals, "_VERSION", th.String("Lua 5.1"))
	add := func(name string, library *vm.Table) {
		library.Freeze()
		th.SetField(m.Globals, name, library.Value())
	}
	add("coroutine", coroutineFunctions.Table(th))
	strings := stringFunctions.Table(th)
	th.SetField(strings, "gfind", strings.Field("gmatch"))
	add("string", strings)
	add("table", tableFunctions.Table(th))
	add("math", mathLibrary(th, &s.random))
	add("os", osFunctions.Table(th))
	add("bit", bitFunctions.Table(th))
	add("struct", structFunctions.Table(th))
	add("cjson", jsonLibrary(th, &s.json))
	add("cmsgpack", msgpackLibrary(th))

	m.StringMeta = th.NewTable(0, 1)
	th.SetField(m.StringMeta, "__index", strings.Value())
	m.StringMeta.Freeze()
	s.Reset()
	return s
}
