package cluster

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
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
		{[]string{"n2 slots 0\nn2 coming 16384"}, true, "now: some keys lack a replica"},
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
	err := (&preflight{out: &out}).run(t.Context(), func() (report.Status, error) { return madeUpStatus(t, 2, ""), nil })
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
		err := (&preflight{replicas: c.replicas, out: io.Discard}).run(t.Context(), func() (report.Status, error) { return madeUpStatus(t, 3, c.status), nil })
		if (err == nil) != c.passes {
			t.Errorf("%q, %d replicas: %v", c.status, c.replicas, err)
		}
	}
}

// Only the slots of the members that stop matter.
func TestPreflightOfSomeMembers(t *testing.T) {
	t.Parallel()
	ranges, err := report.ParseRecords([]any{
		[]any{"first", 0, "last", 9, "owners", []any{"n1", "n2", "n3"}},
		[]any{"first", 10, "last", 29, "owners", []any{"n4", "n5", "n6"}, "pending", []any{"n7"}}, // in a handover
		[]any{"first", 30, "last", 59, "owners", []any{"n8", "n9"}},                               // one has lost its disk
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ nodes, zone, status, want string }{
		{"", "a", "n1 zone a\nn4 zone a", "n1, n4 can be stopped"},
		{"n1", "", "n4 down\nn5 down\nall condition noquorum", "n1 can be stopped"},
		{"n1", "", "n1 condition disk-full", "n1 can be stopped"},
		{"n1, n4", "", "n2 down", "of 10 slots: n2 is down"},
		{"n4,n7", "", "", "of 20 slots: too few owners remain"},
		{"n8", "", "", "of 30 slots: too few owners remain"},
		{"n5", "", "", "of 20 slots: n5 and n6 still compare their data"},
		{"n1,n10", "", "", `"n10" is no member`},
		{"", "b", "n1 zone a", "no member of this site is in"},
	} {
		var out strings.Builder
		p, s := preflight{nodes: c.nodes, zone: c.zone, ranges: ranges, out: &out}, madeUpStatus(t, 9, c.status)
		if c.nodes == "n5" {
			s.Members[5].Resyncs = []report.Resync{{With: "n5"}}
		}
		err := p.run(t.Context(), func() (report.Status, error) { return s, nil })
		if got := fmt.Sprint(&out, err); !strings.Contains(got, c.want) || (err == nil) != strings.HasSuffix(c.want, "stopped") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// Flags that would hide some of the members from the check are refused.
func TestPreflightTakesEachFlagOnce(t *testing.T) {
	for args, ok := range map[string]bool{"--nodes n1,n3 --zone a": true, "--nodes n1 --nodes n3": false, "--zone a --zone b": false, "--zone=": false} {
		flags := commands{}.preflightCommand().FlagSet
		flags.SetOutput(new(strings.Builder))
		if err := flags.Parse(strings.Fields(args)); (err == nil) != ok {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestPreflightOfARelease(t *testing.T) {
	t.Parallel()
	for changes, want := range map[string]string{
		"n1 down": "can take the place",
		fmt.Sprint("n2 data-format ", storage.Format):   "can take the place",
		fmt.Sprint("n2 data-format ", storage.Format+1): "n2 has data format",
		fmt.Sprintf("n3 protocol %d-99", peer.Newest):   "can take the place",
		fmt.Sprintf("n3 protocol %d-99", peer.Newest+1): "one release at a time",
	} {
		var out strings.Builder
		p := preflight{out: &out}
		if err := p.checkRelease(madeUpStatus(t, 3, changes), nil); !strings.Contains(fmt.Sprint(&out, err), want) {
			t.Errorf("%s: got %q, %v; want %q", changes, &out, err, want)
		}
	}
}

func TestPreflightOfAReleaseSkipsNoRefusedLogin(t *testing.T) {
	t.Parallel()
	p := preflight{out: io.Discard, skipUnreachable: true}
	if err := p.checkRelease(report.Status{}, io.EOF); err != nil {
		t.Errorf("an unreachable cluster: %v", err)
	}
	if p.checkRelease(report.Status{}, wrongPassword{}) == nil {
		t.Error("a wrong password passes")
	}
}
