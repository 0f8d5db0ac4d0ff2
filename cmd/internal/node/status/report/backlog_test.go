package report

import (
	"slices"
	"testing"
	"time"
)

// Writes after the command has begun do not count, older ones do.
func TestSettledIgnoresNewerWrites(t *testing.T) {
	member := func(change ...any) []any { // of two fields with one name, the first counts
		return append(change, "name", "n1", "state", "up", "coming", int64(0), "hints", int64(3), "oldest-hint", int64(900),
			"strays", int64(0), "unstepped", int64(7), "lag", int64(999), "seen-by", []any{[]any{"n2", "up"}})
	}
	for _, c := range []struct {
		member []any
		want   string
	}{
		{member(), ""},
		{member("lag", int64(1000)), "n1 is not known to be in sync with all other replicas, for 1s"},
		{member("lag", int64(5000), "unstepped", int64(0)), ""},
		{member("oldest-hint", int64(1000)), "n1 keeps 3 hints for other nodes"},
		{member("oldest-hint", int64(1000), "hints", int64(0)), ""},
		{member("strays", int64(2)), "n1 holds 2 keys of other nodes' slots"},
		{member("coming", int64(64)), "n1 has yet to take over 64 slots"},
		{member("lag", int64(-1)), "n1 does not answer"},
		{member("reunions", resyncsOf("n2", 4, 1)), "n1 compares its data with n2, in case it has missed something"},
		{member("condition", "ejected", "reason", "n1 is ejected"), "n1 is ejected"},
		{member("condition", "stalled", "reason", "n1 has waited for its storage"), "n1 has waited for its storage"},
		{member("state", "down"), "n1 is down"},
		{member("seen-by", []any{[]any{"n2", "down"}}), "n1 is not seen by n2"},
	} {
		var want []string
		if c.want != "" {
			want = []string{c.want}
		}
		s, err := Parse([]any{"members", []any{c.member}})
		if got := s.Backlog(time.Second); err != nil || !slices.Equal(got, want) {
			t.Errorf("%v: %q, %v, want %q", c.member, got, err, want)
		}
	}
}
