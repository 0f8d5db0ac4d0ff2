package cluster

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// unknown stands for a number that a member did not report.
const unknown = "-1"

// convergenceFields are a member's fields about the work that makes all owners hold the same.
// The other fields say what the member is, and where.
var convergenceFields = []string{"hints", "hint-bytes", "oldest-hint", "strays", "unstepped", "lag", "last-full", "collected", "lost", "held-up"}

// findingFields are the fields that are shown in the lines above the tables.
var findingFields = []string{"certificate", "clock", "disk", "condition", "reason", "silent", "failure", "pulled", "pull-rate", "pull-left", "stray-rate"}

// nested fields have tables of their own.
const (
	seenByField  = "seen-by"
	hintsField   = "hints-for"
	resyncsField = "reunions"
)

// memberRows returns what the members are and where.
func (s status) memberRows() [][]pair {
	var out [][]pair
	for _, m := range s.members {
		out = append(out, slices.DeleteFunc(slices.Clone(m), func(p pair) bool {
			return p.key == seenByField || p.key == hintsField || p.key == resyncsField || slices.Contains(convergenceFields, p.key) || slices.Contains(findingFields, p.key)
		}))
	}
	return out
}

// convergenceRows returns the convergenceFields of each member. A node of an older version has none.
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

// readable prints times as people read them, and nothing for what is unknown.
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

// reachabilityRows returns who sees whom: a row for each member, a column for each that
// looks at it.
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

// hintRows returns what the members keep for each other.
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
