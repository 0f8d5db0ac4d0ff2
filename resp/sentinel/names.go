package sentinel

import (
	"context"
	"slices"
	"strings"
	"sync"
)

// Limits of the master names that a Sentinel remembers. Beyond them a name is answered, but gets
// no events.
const (
	maxNames     = 64
	maxNameBytes = 128
)

// nameList is the master names that any Sentinel of the cluster has answered. Some clients drop the
// events of other names, and subscribe at Sentinels that they have never asked.
type nameList struct {
	mu    sync.Mutex
	names []string // only grows
}

// add reports whether the list has a name afterwards. A name must be one word of an event.
func (l *nameList) add(name string) bool {
	if name == "" || len(name) > maxNameBytes || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' }) {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.names, name) {
		return true
	}
	if len(l.names) == maxNames {
		return false
	}
	l.names = append(l.names, name)
	return true
}

func (l *nameList) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.names)
}

// noteName remembers a name that is being answered. The other Sentinels hear of a new one before the
// client has its answer, because this node may be the next to fail.
func (s *Server) noteName(ctx context.Context, v *View, name string) {
	switch {
	case slices.Contains(s.answered.all(), name):
	case s.answered.add(name):
		var others []string
		for _, n := range v.Ready {
			if n.Name != v.Self.Name {
				others = append(others, n.Name)
			}
		}
		s.opts.Tell(ctx, others) // who misses it hears it with a later heartbeat
	case !slices.Contains(s.opts.Names, name) && !s.nameDropped.Swap(true):
		s.opts.Logger.Warn("a master name gets no events, because it is too long, has spaces, or exceeds the limit on names: put the clients' names into --sentinel-name")
	}
}

// eventNames returns the names under which events are sent.
func (s *Server) eventNames() []string {
	others := slices.DeleteFunc(slices.Clone(s.answered.all()), func(name string) bool { return slices.Contains(s.opts.Names, name) })
	return slices.Concat(s.opts.Names, others)
}
