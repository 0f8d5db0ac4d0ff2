package cluster

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// unknown stands for a number that a member did not report.
const unknown = "-1"

// convergenceFields are a member's fields about hints, anti-entropy and tombstone collection.
// They have a table of their own.
var convergenceFields = []string{"hints", "hint-bytes", "oldest-hint", "strays", "unstepped", "lag", "last-full", "collected", "lost", "held-up"}

// findingFields are shown as findings above the tables, and not as columns.
var findingFields = []string{"certificate", "clock", "disk", "condition", "reason", "silent", "failure", "pulled", "pull-rate", "pull-left", "stray-rate",
	"peer-tls-transition", "plain-peers", "users-lag", "users-stale"}

// nested fields have tables of their own.
const (
	seenByField  = "seen-by"
	hintsField   = "hints-for"
	resyncsField = "reunions"
)

// memberRows returns each member's identity, slots and addresses.
func (s status) memberRows() [][]pair {
	var out [][]pair
	for _, m := range s.members {
		out = append(out, slices.DeleteFunc(slices.Clone(m), func(p pair) bool {
			return p.key == seenByField || p.key == hintsField || p.key == resyncsField || slices.Contains(convergenceFields, p.key) || slices.Contains(findingFields, p.key)
		}))
	}
	return out
}

// convergenceRows returns the convergenceFields of each member.
func (s status) convergenceRows() [][]pair {
	var out [][]pair
	for _, m := range s.members {
		row := []pair{{"name", get(m, "name")}}
		for _, p := range m {
			if slices.Contains(convergenceFields, p.key) {
				row = append(row, pair{p.key, readable(p.key, text(p.value))})
			}
		}
		if len(row) > 1 {
			out = append(out, row)
		}
	}
	return out
}

// readable formats times and durations, and shows unknown values as empty.
func readable(key, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return value
	}
	switch {
	case value == unknown:
		return ""
	case key == "last-full" && n == 0:
		return "never"
	case key == "last-full":
		return time.UnixMilli(n).UTC().Format("2006-01-02T15:04:05Z")
	case key == "lag" || key == "oldest-hint" || key == "age":
		return (time.Duration(n) * time.Millisecond).String()
	}
	return value
}

// reachabilityRows returns the reachability matrix: a row for each member, a column for each
// observer.
func (s status) reachabilityRows() [][]pair {
	var out [][]pair
	for _, m := range s.members {
		if _, ok := field(m, seenByField).([]any); !ok {
			continue
		}
		row := []pair{{"member", get(m, "name")}}
		for _, by := range s.members {
			state := ""
			for _, one := range observations(m) {
				if one.by == get(by, "name") {
					state = one.state
				}
			}
			row = append(row, pair{"by " + get(by, "name"), state})
		}
		out = append(out, row)
	}
	return out
}

// hintRows returns the hints that each member keeps for each owner.
func (s status) hintRows() [][]pair {
	var out [][]pair
	for _, m := range s.members {
		kept, err := records(field(m, hintsField))
		if err != nil {
			continue // it did not answer
		}
		for _, h := range kept {
			out = append(out, []pair{
				{"hints of", get(m, "name")}, {"for", get(h, "owner")}, {"cells", get(h, "cells")}, {"bytes", get(h, "bytes")},
				{"oldest", readable("age", get(h, "age"))}, {"delivered/s", strings.TrimSuffix(get(h, "rate"), ".0")},
			})
		}
	}
	return out
}
