package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A node that is just being started is waited for; one that refuses to answer is not.
func TestSettledWaitsForTheStart(t *testing.T) {
	for want, answers := range map[string][]error{
		"":                   {errors.New("connection refused"), refusal("LOADING this node is not a member yet"), nil},
		"WRONGPASS no":       {errors.New("connection refused"), refusal("WRONGPASS no"), nil},
		"connection refused": {errors.New("connection refused")},
	} {
		asked := 0
		got := ""
		_, err := awaitSettled(t.Context(), nil, func(context.Context, *redis.Client) ([]string, error) {
			asked++
			return nil, answers[min(asked, len(answers))-1]
		}, time.Now().Add(3*settledEvery))
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%v: %q, want %q", answers, got, want)
		}
	}
}

// refusal is an error that a node answers.
type refusal string

func (r refusal) Error() string { return string(r) }
func (refusal) RedisError()     {}

// Writes after the command has begun do not count, older ones do.
func TestSettledIgnoresNewerWrites(t *testing.T) {
	member := func(change ...any) []pair {
		m, err := pairs([]any{"name", "n1", "state", "up", "coming", int64(0), "hints", int64(3), "oldest-hint", int64(900),
			"strays", int64(0), "unstepped", int64(7), "lag", int64(999), "seen-by", []any{[]any{"n2", "up"}}})
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(change); i += 2 {
			for k := range m {
				if m[k].key == change[i] {
					m[k].value = change[i+1]
				}
			}
		}
		return m
	}
	for _, c := range []struct {
		member []pair
		want   string
	}{
		{member(), ""},
		{member("lag", int64(1000)), "n1 is not known to be in sync with all other owners, for 1s"},
		{member("lag", int64(5000), "unstepped", int64(0)), ""},
		{member("oldest-hint", int64(1000)), "n1 keeps 3 cells for others"},
		{member("oldest-hint", int64(1000), "hints", int64(0)), ""},
		{member("strays", int64(2)), "n1 holds 2 cells of other nodes' slots"},
		{member("coming", int64(64)), "n1 has yet to take over 64 slots"},
		{member("lag", int64(-1)), "n1 does not answer"},
		{append(member(), pair{resyncsField, resyncsOf("n2", 4, 1)}), "n1 compares its data with n2, in case it has missed something"},
		{member("state", "down"), "n1 is down"},
		{member("seen-by", []any{[]any{"n2", "down"}}), "n1 is not seen by n2"},
	} {
		var want []string
		if c.want != "" {
			want = []string{c.want}
		}
		if got := (status{members: [][]pair{c.member}}).backlog(time.Second); !slices.Equal(got, want) {
			t.Errorf("%v: %q, want %q", c.member, got, want)
		}
	}
}
