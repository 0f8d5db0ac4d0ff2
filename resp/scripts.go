package resp

import (
	"context"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/batcher"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/scriptstore"
)

// scripts are the scripts that this node knows, and those that it runs. What SCRIPT LOAD loads is kept by all nodes
// (Cluster.ScriptStore). What EVAL brings is in this node's memory only; but whoever is asked for a script that it does not
// know asks the others. So EVALSHA works at every node.
type scripts struct {
	engine    *lua.Engine
	sharing   *lua.Engine // runs those that share a transaction, with less memory each
	lines     batcher.Batcher[lineKey, *party]
	loners    loners
	cluster   Cluster
	functions functions
	audiences audiences
	most      time.Duration // the constant maxScript, but shorter in tests

	mu      sync.Mutex
	cleared scriptstore.Stamp // the last SCRIPT FLUSH that the engine knows of
	running map[*running]bool
}

func newScripts(c Cluster, memory int) *scripts {
	return &scripts{
		engine: lua.New(memory), sharing: lua.New(memory / maxShared),
		lines:   batcher.Batcher[lineKey, *party]{Most: maxShared, Patience: shareFor},
		cluster: c, most: maxScript, running: map[*running]bool{},
	}
}

// current has the engine forget what SCRIPT FLUSH has deleted, and returns what all nodes keep.
func (s *scripts) current() *scriptstore.Store {
	kept := s.cluster.ScriptStore(scriptstore.Scripts)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cleared != kept.Cleared() {
		s.cleared = kept.Cleared()
		s.engine.Flush()
	}
	return kept
}

func (s *scripts) compile(ctx context.Context, text string) (*lua.Script, error) {
	s.current()
	return s.engine.Compile(ctx, text)
}

// find returns the script with a SHA1 in lower case, nil if no node knows it.
func (s *scripts) find(ctx context.Context, sha string) *lua.Script {
	text, known := s.text(sha)
	if found := s.engine.Script(sha); found != nil {
		return found
	}
	texts := [][]byte{[]byte(text)}
	if !known && len(sha) == shaLength {
		for _, answer := range s.cluster.Broadcast(appendParts([]byte{tellScript}, []byte(sha)))() {
			if parts, ok := splitParts(answer); ok {
				texts = append(texts, parts...)
			}
		}
	}
	for _, text := range texts {
		if found, err := s.engine.Compile(ctx, string(text)); err == nil && found.SHA == sha {
			return found
		}
	}
	return nil
}

const shaLength = 40

// text returns the text of a script, if this node knows it.
func (s *scripts) text(sha string) (text string, known bool) {
	kept := s.current()
	if found := s.engine.Script(sha); found != nil {
		return found.Text, true
	}
	return kept.Text(sha)
}
