package psync

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// modelValue is a number with an expiry.
type modelValue struct{ n, expiry int64 }

// modelServer runs a few commands, one of each kind of dependence.
type modelServer map[string]modelValue

func (s modelServer) expire(now int64) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if s[name].expiry <= now {
			delete(s, name)
			names = append(names, name)
		}
	}
	return names
}

func (s modelServer) add(name string, n int64) {
	if _, ok := s[name]; !ok {
		s[name] = modelValue{0, noExpiry}
	}
	s[name] = modelValue{s[name].n + n, s[name].expiry}
}

// run reports whether the command has changed something, so that a master passes it on.
func (s modelServer) run(c command) bool {
	name, other := string(c.arg(1)), string(c.arg(2))
	v, exists := s[name]
	switch c.name {
	case "incr":
		s.add(name, 1)
		return true
	case "set":
		s[name] = modelValue{7, parseExpiry(c.arg(4), 1)}
		return true
	case "sunionstore":
		s[name] = modelValue{s[other].n, noExpiry}
		return true
	}
	if !exists {
		return false
	}
	switch c.name {
	case "del":
		delete(s, name)
	case "pexpireat":
		s[name] = modelValue{v.n, parseExpiry(c.arg(2), 1)}
	case "persist":
		s[name] = modelValue{v.n, noExpiry}
	case "rename":
		delete(s, name)
		s[other] = v
	case "lmove":
		s.add(name, -1)
		s.add(other, v.n)
	}
	return true
}

// parseWrite describes a command whose first keyCount arguments are keys.
func parseWrite(keyCount int, format string, args ...any) write {
	words := bytes.Fields(fmt.Appendf(nil, format, args...))
	return describeWrite(command{name: string(words[0]), args: words}, words[1:1+keyCount])
}

func drawWrite(t *rapid.T, now int64) write {
	names := rapid.Permutation([]string{"a", "b", "c"}).Draw(t, "keys")
	expiry := now + rapid.Int64Range(1, 12).Draw(t, "ttl")
	switch name := rapid.SampledFrom([]string{
		"incr", "del", "persist", "set", "pexpireat", "rename", "lmove", "sunionstore",
	}).Draw(t, "command"); name {
	case "set":
		return parseWrite(1, "set %s v pxat %d", names[0], expiry)
	case "pexpireat":
		return parseWrite(1, "pexpireat %s %d", names[0], expiry)
	case "rename", "lmove", "sunionstore":
		return parseWrite(2, "%s %s %s", name, names[0], names[1])
	default:
		return parseWrite(1, "%s %s", name, names[0])
	}
}

// TestKeysNotInDoubtAreEqual: however far the target lags while it expires keys by itself, it
// differs from the source only in keys that are in doubt.
func TestKeysNotInDoubtAreEqual(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		source, target, d := modelServer{}, modelServer{}, newDoubts()
		sourceNow, targetNow := int64(10), int64(10)
		for range 8 {
			var writes []write
			for range rapid.IntRange(1, 5).Draw(t, "writes") {
				sourceNow += rapid.Int64Range(0, 2).Draw(t, "pause")
				for _, name := range source.expire(sourceNow) {
					writes = append(writes, parseWrite(1, "del %s", name))
				}
				if w := drawWrite(t, sourceNow); source.run(w.command) {
					writes = append(writes, w)
				}
			}
			targetNow = max(targetNow, sourceNow+rapid.Int64Range(0, 8).Draw(t, "lag"))
			target.expire(targetNow)
			expiries := make(map[key]int64)
			for _, k := range d.keysToLookUp(writes) {
				expiries[k] = max(target[k.name].expiry, unknownExpiry)
			}
			for _, w := range writes {
				target.run(w.command)
				target.expire(targetNow)
			}
			d.observe(writes, position{}, expiries, targetNow)

			want := maps.Clone(source)
			want.expire(targetNow)
			for _, name := range []string{"a", "b", "c"} {
				_, inDoubt := d.keys[key{name: name}]
				if !inDoubt && target[name] != want[name] {
					t.Fatalf("%s is %v in the target and %v in the source, but not in doubt", name, target[name], want[name])
				}
				if inDoubt && rapid.Bool().Draw(t, "recopy") {
					r := recopy{key: key{name: name}, expiry: noExpiry}
					if delete(target, name); source[name].expiry != 0 {
						target[name], r.expiry = source[name], source[name].expiry
					}
					d.observe([]write{r.asWrite()}, position{}, make(map[key]int64), targetNow)
				}
			}
		}
	})
}

// TestOftenEmptyQueueIsNotInDoubt: otherwise each job would have the list of results copied anew.
func TestOftenEmptyQueueIsNotInDoubt(t *testing.T) {
	t.Parallel()
	d, queue, done := newDoubts(), key{name: "queue"}, key{name: "done"}
	job := []write{parseWrite(1, "rpush queue job"), parseWrite(2, "rpoplpush queue done")}
	d.observe(job, position{}, map[key]int64{queue: noExpiry, done: noExpiry}, 100)
	if keys := d.keysToLookUp(job); len(keys) > 0 {
		t.Errorf("%v are looked up again", keys)
	}
	if d.observe(job, position{}, make(map[key]int64), 200); len(d.keys) > 0 {
		t.Errorf("%v are in doubt", d.keys)
	}
}

// TestFailedRecopyKeepsItsPosition: a run that resumes must still find the key in the stream.
func TestFailedRecopyKeepsItsPosition(t *testing.T) {
	t.Parallel()
	d, k := newDoubts(), key{name: "k"}
	d.add(k, position{Offset: 10})
	failed := recopy{key: k, payload: "x", expiry: noExpiry}.asWrite()
	failed.inexact = true
	d.observe([]write{failed}, position{Offset: 50}, make(map[key]int64), 100)
	d.pick(1)
	if got := d.settledUpTo(position{Offset: 90}); got.Offset != 10 {
		t.Errorf("settled up to %d", got.Offset)
	}
}

func TestDescribeWrite(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"set k v NX PXAT 500 GET": "set k v PXAT 500, expires 500",
		"set k v XX KEEPTTL":      "set k v KEEPTTL, expires 0",
		"set k v IFEQ nx PXAT 5":  "set k v PXAT 5, expires 5",
		"msetex 1 k nx NX PXAT 5": "msetex 1 k nx PXAT 5, expires 5",
		"set k v EX 10":           "inexact",
		"expire k 10":             "inexact",
		"expireat k 2":            "expireat k 2, expires 2000",
		"restore k 500 x ABSTTL":  "restore k 500 x ABSTTL REPLACE, expires 500",
		"restore k 500 x":         "inexact",
	} {
		w := parseWrite(1, "%s", command)
		got := string(bytes.Join(w.args, []byte(" "))) + ", expires " + strconv.FormatInt(w.expiry, 10)
		if w.inexact {
			got = "inexact"
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

// A counter that may have begun anew is in doubt once the source renews its field, however many
// other hashes were written in between.
func TestRenewedCounterIsInDoubt(t *testing.T) {
	t.Parallel()
	for _, others := range []int{0, maxKnownKeys} {
		d, hash := newDoubts(), key{name: "hash"}
		increment := parseWrite(1, "hincrby hash f 1")
		increment.mayBeginField = true
		d.observe([]write{increment}, position{}, map[key]int64{hash: noExpiry}, 100)
		for i := range others {
			d.recounted[key{name: strconv.Itoa(i)}] = true
		}
		d.trimKnownKeys()
		d.observe([]write{parseWrite(1, "hpersist hash FIELDS 1 f")}, position{}, map[key]int64{}, 100)
		if _, inDoubt := d.keys[hash]; !inDoubt || len(d.recounted) > maxKnownKeys {
			t.Errorf("after %d other hashes: in doubt is %v, and %d are remembered", others, inDoubt, len(d.recounted))
		}
	}
}
