package maxdata

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/bound"
)

func TestProblems(t *testing.T) {
	t.Parallel()
	noQuorum := errors.New("no quorum")
	for _, c := range []struct {
		policy      bound.Policy
		usage       bound.Usage
		evictionErr error
		excess      int64
		heldUp      string
		want        string // "": no problem
	}{
		{usage: bound.Usage{Bytes: 1000}},
		{usage: bound.Usage{Bytes: 1001}, want: "has reached max-data (1000 B), and writes get OOM"},
		{usage: bound.Usage{Bytes: 1001, Counting: true}},
		{policy: bound.AllKeysLRU, usage: bound.Usage{Bytes: 2000}},
		{policy: bound.VolatileTTL, usage: bound.Usage{Bytes: 1001, Exhausted: true}, want: "nothing to evict"},
		{policy: bound.AllKeysLRU, usage: bound.Usage{Bytes: 1010}, evictionErr: noQuorum},
		{policy: bound.AllKeysLRU, usage: bound.Usage{Bytes: 1100}, evictionErr: noQuorum, want: "cannot evict, so writes are slowed: no quorum"},
		{policy: bound.AllKeysLRU, heldUp: "n3 is down"},
		{policy: bound.AllKeysLRU, excess: 1, heldUp: "n3 is down", want: "tombstones"},
	} {
		got := describeProblem(&bound.Settings{MaxData: 1000, Policy: c.policy}, c.usage, c.evictionErr, c.excess, c.heldUp)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestUsageSurvivesItsEncoding(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		u := rapid.Make[bound.Usage]().Draw(t, "usage")
		body := encodeUsage(u)
		if got, ok := decodeUsage(u.Node, body); ok != (u.Bytes >= 0) || got != u {
			t.Fatalf("decoded %+v, %v", got, ok)
		}
		if _, ok := decodeUsage(u.Node, body[:len(body)-1]); ok {
			t.Fatal("a truncated usage is accepted")
		}
	})
}
