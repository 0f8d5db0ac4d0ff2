package usage

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
)

func TestProblems(t *testing.T) {
	t.Parallel()
	noQuorum := errors.New("no quorum")
	for _, c := range []struct {
		policy      maxdata.Policy
		usage       maxdata.Usage
		evictionErr error
		excess      int64
		heldUp      string
		want        string // "": no problem
	}{
		{usage: maxdata.Usage{Bytes: 1000}},
		{usage: maxdata.Usage{Bytes: 1001}, want: "has reached max-data (1000 B), and writes get OOM"},
		{usage: maxdata.Usage{Bytes: 1001, Counting: true}},
		{policy: maxdata.AllKeysLRU, usage: maxdata.Usage{Bytes: 2000}},
		{policy: maxdata.VolatileTTL, usage: maxdata.Usage{Bytes: 1001, Exhausted: true}, want: "nothing to evict"},
		{policy: maxdata.AllKeysLRU, usage: maxdata.Usage{Bytes: 1010}, evictionErr: noQuorum},
		{policy: maxdata.AllKeysLRU, usage: maxdata.Usage{Bytes: 1100}, evictionErr: noQuorum, want: "cannot evict, so writes are slowed: no quorum"},
		{policy: maxdata.AllKeysLRU, heldUp: "n3 is down"},
		{policy: maxdata.AllKeysLRU, excess: 1, heldUp: "n3 is down", want: "tombstones"},
	} {
		got := describeProblem(&maxdata.Settings{MaxData: 1000, Policy: c.policy}, c.usage, c.evictionErr, c.excess, c.heldUp)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestUsageSurvivesItsEncoding(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		u := rapid.Make[maxdata.Usage]().Draw(t, "usage")
		sent := report{u, 7, 9}
		body := sent.encode()
		if got, ok := decodeReport(u.Node, body); ok != (u.Bytes >= 0) || got != sent {
			t.Fatalf("decoded %+v, %v", got, ok)
		}
		if _, ok := decodeReport(u.Node, body[:len(body)-1]); ok {
			t.Fatal("a truncated usage is accepted")
		}
	})
}

func TestAdviceSparesTheOtherKeys(t *testing.T) {
	t.Parallel()
	s, err := maxdata.Parameters{"max-data": "1000", "maxmemory-policy": "allkeys-lru", "evict-databases": "0"}.Settings()
	if err != nil {
		t.Fatal(err)
	}
	const want = "raise max-data, or delete keys. Eviction is by allkeys-lru, in database 0 only; a wider"
	if got := describeProblem(s, maxdata.Usage{Bytes: 1001, Exhausted: true}, nil, 0, ""); !strings.Contains(got, want) {
		t.Error(got)
	}
}

func TestRefusalsAreLoggedRarely(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	r, s := refusalLog{log: slog.New(slog.NewTextHandler(&out, nil))}, &maxdata.Settings{MaxData: 1000}
	for i, c := range []struct {
		at           time.Duration
		bytes        int64
		began, ended int // lines so far
	}{
		{0, 1000, 0, 0}, {1, 1001, 1, 0}, {2, 1000, 1, 0}, {3, 1001, 1, 0},
		{2 * refusalLogPause, 1001, 1, 0}, {2*refusalLogPause + 1, 1000, 1, 1}, {2*refusalLogPause + 2, 1001, 1, 1},
		{4 * refusalLogPause, 1001, 2, 1},
	} {
		r.observe(time.Unix(0, 0).Add(c.at), s, func() maxdata.Usage { return maxdata.Usage{Bytes: c.bytes} })
		if strings.Count(out.String(), "max-data is reached") != c.began || strings.Count(out.String(), "no longer") != c.ended {
			t.Fatalf("after step %d:\n%s", i, &out)
		}
	}
}
