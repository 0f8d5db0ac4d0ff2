package leadership

import (
	"maps"
	"reflect"
	"slices"
)

// This file lets the model branch at any state of a real Machine, and recognize a state that it has met before.

// snapshot is a Machine that no longer changes.
type snapshot struct {
	*Machine
	print uint64
}

// transition is the result of one step.
type transition struct {
	after   *snapshot
	actions []Action
}

// snapshots remembers the steps that machines have taken. A cluster has far more states than its machines have.
type snapshots struct {
	byPrint     map[uint64]*snapshot
	transitions map[[2]uint64]transition // by the fingerprints of the machine and the event
	origins     map[origin][maxNodes]node
	forgets     bool // A random walk meets few states twice, so it saves the fingerprints.
}

func newSnapshots() *snapshots {
	return &snapshots{
		byPrint:     map[uint64]*snapshot{},
		transitions: map[[2]uint64]transition{},
		origins:     map[origin][maxNodes]node{},
	}
}

func (s *snapshots) freeze(m *Machine) *snapshot {
	print := fingerprint(m)
	if s.byPrint[print] == nil {
		s.byPrint[print] = &snapshot{m, print}
	}
	return s.byPrint[print]
}

// step is [Machine.Step] on a copy.
func (s *snapshots) step(before *snapshot, e Event) transition {
	if s.forgets {
		m := before.clone()
		return transition{&snapshot{Machine: m}, m.Step(e)}
	}
	key := [2]uint64{before.print, fingerprint(e)}
	t, ok := s.transitions[key]
	if !ok {
		m := before.clone()
		t.actions = m.Step(e)
		t.after = s.freeze(m)
		s.transitions[key] = t
	}
	return t
}

// clone returns a machine that shares only immutable values with m. The transcripts check that.
func (m *Machine) clone() *Machine {
	c := *m
	c.contenders.outsiders = maps.Clone(m.contenders.outsiders)
	c.contenders.granted = maps.Clone(m.contenders.granted)
	c.failovers.fenced = maps.Clone(m.failovers.fenced)
	c.failovers.covered = maps.Clone(m.failovers.covered)
	if running := m.failovers.running; running != nil {
		c.failovers.running = new(*running)
		c.failovers.running.absent = slices.Clone(running.absent)
	}
	c.requests, c.rounds = nil, nil
	for _, r := range m.requests {
		c.requests = append(c.requests, new(*r))
	}
	for _, r := range m.rounds {
		c.rounds = append(c.rounds, r.clone())
	}
	return &c
}

func (r *round) clone() *round {
	c := *r
	c.asked, c.waiting = slices.Clone(r.asked), slices.Clone(r.waiting)
	c.failed, c.skipped = slices.Clone(r.failed), slices.Clone(r.skipped)
	c.heard = slices.Clone(r.heard)
	return &c
}

// fingerprint hashes all that a value holds. It uses reflection, so that it cannot miss a new field.
func fingerprint(value any) uint64 {
	v := reflect.ValueOf(value)
	return hashValue(hashString(0, v.Type().String()), v)
}

func hashValue(h uint64, v reflect.Value) uint64 {
	switch v.Kind() {
	case reflect.Bool:
		return mix(h, uint64(flag(v.Bool())))
	case reflect.Int, reflect.Int64:
		return mix(h, uint64(v.Int()))
	case reflect.String:
		return hashString(h, v.String())
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return mix(h, 0)
		}
		return hashValue(mix(h, 1), v.Elem())
	case reflect.Struct:
		return hashFields(h, v)
	case reflect.Slice, reflect.Array:
		return hashElements(h, v)
	case reflect.Map:
		return hashEntries(h, v)
	}
	return mix(h, v.Uint())
}

func hashFields(h uint64, v reflect.Value) uint64 {
	for _, field := range v.Fields() {
		h = hashValue(h, field)
	}
	return h
}

func hashElements(h uint64, v reflect.Value) uint64 {
	for i := range v.Len() {
		h = hashValue(h, v.Index(i))
	}
	return mix(h, uint64(v.Len()))
}

// hashEntries adds the hashes of a map's entries, so that their order does not matter.
func hashEntries(h uint64, v reflect.Value) uint64 {
	var sum uint64
	for entry := v.MapRange(); entry.Next(); {
		sum += hashValue(hashValue(0, entry.Key()), entry.Value())
	}
	return mix(h, sum)
}

func hashString(h uint64, s string) uint64 {
	for i := range len(s) {
		h = mix(h, uint64(s[i]))
	}
	return mix(h, uint64(len(s)))
}

// mix adds a word to a hash, with the finalizer of SplitMix64.
func mix(h, word uint64) uint64 {
	h = h*0x9e3779b97f4a7c15 + word + 1
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
