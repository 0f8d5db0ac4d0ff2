package cluster

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// wrongPassword is a node's error reply.
type wrongPassword struct{}

func (wrongPassword) Error() string { return "WRONGPASS" }
func (wrongPassword) RedisError()   {}

func TestPreflight(t *testing.T) {
	t.Parallel()
	failures := map[string]error{"EOF": io.EOF, "WRONGPASS": wrongPassword{}}
	const outage = "n2 down\nn3 down\nn1 condition noquorum"
	for _, c := range []struct {
		answers []string // failures, or changes for madeUpStatus; the last one is repeated
		skip    bool
		want    string
	}{
		{[]string{""}, false, "can begin"},
		{[]string{"n1 down"}, true, "error: a rolling restart could cost the quorum now: n1 is down"},
		{[]string{"n1 down", "EOF", "n1 condition loading", ""}, false, "can begin"},
		{[]string{"n2 condition disk-full"}, true, "now: n2 cannot serve (disk full)"},
		{[]string{"n2 slots 0\nn2 coming 16384"}, true, "now: some keys lack a copy"},
		{[]string{"n2 coming 100\nn3 leaving yes"}, false, "can begin"},
		{[]string{"EOF", "EOF", "n1 down"}, true, "now: n1 is down"},
		{[]string{"n1 down", "EOF"}, true, "error: cannot tell"},
		{[]string{"EOF"}, true, "skipped"},
		{[]string{"EOF"}, false, "error: cannot tell"},
		{[]string{"WRONGPASS"}, true, "error: cannot tell"},
		{[]string{outage}, true, "skipped"},
		{[]string{outage + "\nall silent yes"}, true, "could cost the quorum"}, // n1 may be the one that is cut off
		{[]string{outage}, false, "now: n1 cannot serve (no quorum); n2 is down; n3 is down"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			p := preflight{wait: time.Minute, skipUnreachable: c.skip, explain: func(err error) error { return err }, out: &out}
			asked := 0
			err := p.run(t.Context(), func() (report.Status, error) {
				answer := c.answers[min(asked, len(c.answers)-1)]
				if asked++; failures[answer] != nil {
					return report.Status{}, failures[answer]
				}
				return madeUpStatus(t, 3, answer), nil
			})
			if err != nil {
				fmt.Fprint(&out, "error: ", err)
			}
			if !strings.Contains(out.String(), c.want) {
				t.Errorf("%q, skip %v: got %q, want %q", c.answers, c.skip, &out, c.want)
			}
		})
	}
}

func TestPreflightWarnsOfASmallCluster(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := preflight{out: &out}.run(t.Context(), func() (report.Status, error) { return madeUpStatus(t, 2, ""), nil })
	if err != nil || !strings.Contains(out.String(), "2 nodes and these quorums none can be spared") {
		t.Errorf("got %q, %v", &out, err)
	}
}

// An upgrade that adds nodes is the way out of a full disk.
func TestPreflightLetsFullClusterGrow(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status   string
		replicas int
		passes   bool
	}{{"n2 condition disk-full", 4, true}, {"n2 condition disk-full", 3, false}, {"n2 condition disk-full\nn3 down", 4, false}} {
		err := preflight{replicas: c.replicas, out: io.Discard}.run(t.Context(), func() (report.Status, error) { return madeUpStatus(t, 3, c.status), nil })
		if (err == nil) != c.passes {
			t.Errorf("%q, %d replicas: %v", c.status, c.replicas, err)
		}
	}
}
