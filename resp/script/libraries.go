package script

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/script/scriptstore"
	"github.com/dynaring/dynaring/resp/topology"
)

// The function libraries that this node has compiled from the script store.

const (
	// maxLibraries is how many bytes the texts of all libraries may have together.
	maxLibraries = 16 << 20
	// librariesLockKey names the slot whose lock serializes changes of the libraries. No such
	// key is stored.
	librariesLockKey = "functions"
)

const errLibrariesLarge = command.Fault("ERR the function libraries would be larger than 16 MiB together: delete some first")

// functions caches the libraries that were compiled from one state of the script store.
type functions struct {
	mu        sync.Mutex
	store     *scriptstore.Store
	libraries *libraries
}

// libraries is an immutable set of compiled libraries.
type libraries struct {
	all    []*lua.Library           // the oldest first
	byName map[string]*lua.Function // by lower-case name: FCALL ignores case
}

// library returns the library with a name; nil: there is none.
func (l *libraries) library(name string) *lua.Library {
	for _, lib := range l.all {
		if lib.Name == name {
			return lib
		}
	}
	return nil
}

// add adds a library. Two libraries can have a function of the same name only if they were
// loaded on both sides of a network partition. Then the newer library's function wins.
func (l *libraries) add(lib *lua.Library) {
	l.all = append(l.all, lib)
	for _, f := range lib.Functions {
		l.byName[strings.ToLower(f.Name)] = f
	}
}

// without returns the libraries without one of them.
func (l *libraries) without(name string) *libraries {
	left := newLibraries()
	for _, lib := range l.all {
		if lib.Name != name {
			left.add(lib)
		}
	}
	return left
}

func newLibraries() *libraries { return &libraries{byName: map[string]*lua.Function{}} }

// functions returns the current libraries. It compiles those that have changed in the script
// store.
func (s *Runner) functions() *libraries {
	f, of := &s.loaded, s.server.Cluster.ScriptStore(scriptstore.Libraries)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.store == of {
		return f.libraries
	}
	now := newLibraries()
	for _, it := range of.Texts() {
		var lib *lua.Library
		if f.libraries != nil {
			lib = f.libraries.library(it.Name)
		}
		if lib == nil || lib.Text != it.Text {
			var err error
			if lib, err = s.load(it.Text); err != nil {
				s.server.Log.Error("a function library cannot be loaded", "name", it.Name, "err", err)
				continue
			}
		}
		now.add(lib)
	}
	f.store, f.libraries = of, now
	return now
}

func (s *Runner) load(text string) (*lua.Library, error) {
	lib, err := s.engine.Load(context.Background(), text, &scriptRun{s: s})
	if err != nil {
		return nil, scriptFault(err)
	}
	return lib, nil
}

// changeFunctions changes the libraries under a slot lock, so that changes are serialized. with
// returns the changed items, or the error that refuses the change. It may be called several
// times.
func (s *Runner) changeFunctions(c *dispatch.Caller, with func(*libraries) ([]scriptstore.Item, error)) error {
	return c.Pipeline().Transact(c.Context, txn.Options{}, func(*txn.Txn) error {
		if _, err := c.Ask([][]byte{[]byte("exists"), []byte(librariesLockKey)}); err != nil {
			return err
		}
		items, err := with(s.functions())
		if err != nil || len(items) == 0 {
			return err
		}
		return c.Server.Cluster.StoreScripts(scriptstore.Libraries, items...)
	})
}

// madeElsewhere reports whether a cluster client asks for changes that another node has made already.
// Such a client sends a change to every master, and each must accept it, although the first has made it
// for all. If the client really repeats the change, that first master refuses it.
func madeElsewhere(c *dispatch.Caller, changes ...scriptstore.Item) bool {
	t, store := c.SlotTable(), c.Server.Cluster.ScriptStore(scriptstore.Libraries)
	return c.Session.View == topology.ClusterView && t != nil && !slices.ContainsFunc(changes, func(change scriptstore.Item) bool {
		author, made := store.Author(change)
		return !made || author == t.Nodes[t.Self].Actor
	})
}

// join returns the libraries with more added. A library whose name is taken replaces the old
// one if replace is set, and is refused otherwise.
func (l *libraries) join(more []*lua.Library, replace bool) (*libraries, error) {
	for _, lib := range more {
		if l.library(lib.Name) != nil {
			if !replace {
				return nil, command.Fault(fmt.Sprintf("ERR Library %s already exists", lib.Name))
			}
			l = l.without(lib.Name)
		}
	}
	joined := l.without("")
	for _, lib := range more {
		for _, f := range lib.Functions {
			if joined.byName[strings.ToLower(f.Name)] != nil {
				return nil, command.Fault(fmt.Sprintf("ERR Function %s already exists", f.Name))
			}
		}
		joined.add(lib)
	}
	size := 0
	for _, lib := range joined.all {
		if size += len(lib.Text); size > maxLibraries {
			return nil, errLibrariesLarge
		}
	}
	return joined, nil
}
