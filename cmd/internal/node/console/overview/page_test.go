package overview

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/workload"
	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// fakeCluster answers the overview's commands. Its clients send 1,000 commands a second.
type fakeCluster struct {
	members   []any
	sites     []any
	cutLinks  []any
	ranges    []any
	started   time.Time
	forbidden bool
	siblings  []any
	silent    []string     // the nodes that do not report their traffic
	asked     atomic.Int64 // for its status
}

// newFakeCluster returns healthy nodes n1, n2 …, except for the fields that changed has for them.
func newFakeCluster(nodes int, changed map[string]proto.Map) *fakeCluster {
	c := &fakeCluster{started: time.Now()}
	name := func(i int) string { return fmt.Sprint("n", i%nodes+1) }
	for i := range nodes {
		c.members = append(c.members, slices.Concat(changed[name(i)], proto.Map{ // the first of two equal keys counts
			"name", name(i), "state", "up", "condition", "ok", "hints", 0, "addr", fmt.Sprint("10.0.0.", i+1, ":6379"),
		}))
		c.ranges = append(c.ranges, proto.Map{"first", 16 * i, "last", 16*i + 15, "owners", []string{name(i), name(i + 1)}})
	}
	return c
}

func (c *fakeCluster) Allows([][]byte) bool { return !c.forbidden }

func (c *fakeCluster) Run(_ context.Context, _ uint8, args [][]byte) []byte {
	var reply any = c.ranges
	switch uptime := time.Since(c.started).Milliseconds(); string(args[1]) {
	case "STATUS":
		c.asked.Add(1)
		reply = proto.Map{"self", "n1", "n", 3, "r", 2, "w", 2, "members", c.members, "sites", c.sites, "cut-links", c.cutLinks, "siblings", c.siblings}
	case "TRAFFIC":
		reply = proto.Map{"unanswered", c.silent, "bounds", []any{2000}, "nodes", []any{
			proto.Map{"name", "n1", "started", 1, "uptime", uptime, "commands", uptime, "buckets", []any{uptime, 0}},
		}}
	}
	return proto.AppendValue(nil, reply, proto.RESP2)
}

func render(t *testing.T, p frame.Page, c *fakeCluster) string {
	t.Helper()
	return renderFor(t, frame.Rights{User: "default"}, p, c)
}

func renderFor(t *testing.T, rights frame.Rights, p frame.Page, c *fakeCluster) string {
	t.Helper()
	data, err := p.Load(&frame.Request{Context: t.Context(), Client: c, Rights: rights})
	var html strings.Builder
	if err == nil {
		err = p.Template.Execute(&html, data)
	}
	if err != nil {
		t.Fatal(err)
	}
	return html.String()
}

func TestThePageSaysInWordsWhatThePictureShows(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		changed map[string]proto.Map
		want    []string
	}{
		"healthy": {want: []string{"All is well", "4 nodes, 3 copies", "<strong>1,000</strong> per second", "<strong>2</strong> ms"}},
		"down": {
			map[string]proto.Map{
				"n1": {"hints-for", []any{proto.Map{"owner", "n3", "cells", 1500}}},
				"n3": {"state", "down", "condition", nil, "hints", -1},
			},
			[]string{"<strong>n3 is down</strong>", "<code>dynaring cluster remove n3 -a 10.0.0.1:6379", "slots, down, 1.5k hints"},
		},
		"down, and no node stores hints": {
			map[string]proto.Map{"n3": {"state", "down", "condition", nil, "hints", -1, "behind", 72_300}},
			[]string{"1m12s behind", "<dt>Writes missed for</dt><dd>1m12s</dd>", "10.0.0.1:6379</code>"},
		},
		"joining": {
			map[string]proto.Map{"n4": {"coming", 200, "pulled", 50, "zone", "<east>"}},
			[]string{"n4 takes over 200 slots", "zone &lt;east&gt;, owns 0 slots, joining 25%"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				html := render(t, Pages()[0], newFakeCluster(4, test.changed))
				for _, want := range test.want {
					if !strings.Contains(html, want) {
						t.Errorf("%q is missing from\n%s", want, html)
					}
				}
			})
		})
	}
}

func TestCutLinkIsNamedAtBothEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		seenBy := []any{[]string{"n1", "down"}, []string{"n3", "up"}}
		c := newFakeCluster(3, map[string]proto.Map{"n2": {"state", "down", "condition", nil, "seen-by", seenBy}})
		c.cutLinks = []any{proto.Map{"from", "n1", "to", "n2"}}
		html := render(t, Pages()[0], c)
		for _, want := range []string{"<strong>the link between n1 and n2 is cut</strong>", ">cut from n1</span>", ">cut from n2</span>"} {
			if !strings.Contains(html, want) {
				t.Errorf("%q is missing from\n%s", want, html)
			}
		}
	})
}

func TestSitesHaveATable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(3, nil)
		if html := render(t, Pages()[0], c); strings.Contains(html, "site") {
			t.Errorf("the cluster has no sites:\n%s", html)
		}
		c.sites = []any{
			proto.Map{"name", "east", "own", "yes", "state", "active"},
			proto.Map{"name", "<west>", "state", "away", "nodes", []string{"w1"}, "lag", 61_000, "hints", 7, "hint-bytes", 2048},
		}
		html := render(t, Pages()[0], c)
		for _, want := range []string{"site &lt;west&gt; does not answer", `badge bad">away`, "0 of 1", "1m1s", "7 (2.0 KiB)"} {
			if !strings.Contains(html, want) || strings.Contains(html, "<west>") {
				t.Errorf("%q is missing from\n%s", want, html)
			}
		}
	})
}

func TestChartsNameTheNodesThatTheyLeaveOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(3, nil)
		if html := render(t, Pages()[0], c); !strings.Contains(html, "whole cluster") {
			t.Errorf("all nodes have answered:\n%s", html)
		}
		c.silent = []string{"n2", "n3"}
		if html := render(t, Pages()[0], c); strings.Contains(html, "whole cluster") || !strings.Contains(html, "without n2, n3") {
			t.Errorf("only n1 has answered:\n%s", html)
		}
	})
}

func TestTheSharedViewIsOnlyForUsersWithPermission(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, c := Pages()[0], newFakeCluster(3, nil)
		for range 10 {
			render(t, p, c)
		}
		if n := c.asked.Load(); n != 1 {
			t.Errorf("ten consoles have asked %d times", n)
		}
		c.forbidden = true
		if _, err := p.Load(&frame.Request{Context: t.Context(), Client: c}); err == nil {
			t.Error("a user without permission gets the view of another")
		}
	})
}

func TestEachUserGetsTheStatusOfTheirOwnRights(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, c := Pages()[0], newFakeCluster(3, nil)
		for key, rights := range map[string]frame.Rights{
			"key-of-default": {User: "default", Digest: 1},
			"key-of-viewer":  {User: "viewer", Digest: 1},
			"key-of-changed": {User: "viewer", Digest: 2},
		} {
			c.siblings = []any{proto.Map{"key", key, "count", 70, "limit", 100}}
			if html := renderFor(t, rights, p, c); !strings.Contains(html, key) {
				t.Errorf("%v gets the view of another:\n%s", rights, html)
			}
		}
	})
}

func TestHistoryIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var h trafficHistory
		r := &frame.Request{Context: t.Context(), Client: newFakeCluster(1, nil)}
		for range 2 * historyLength / refreshInterval {
			if _, err := h.update(r); err != nil {
				t.Fatal(err)
			}
			time.Sleep(refreshInterval)
		}
		if got, want := len(h.samples), int(historyLength/refreshInterval)+1; got != want {
			t.Errorf("%d samples, want %d", got, want)
		}
	})
}

func TestAChartHasGapsWhereNothingWasMeasured(t *testing.T) {
	t.Parallel()
	at := func(second int64, rate float64, afterGap bool) sample {
		return sample{workload.Load{Commands: rate}, time.Unix(second, 0), afterGap}
	}
	c := rateChart([]sample{at(0, 0, true), at(2, 1000, false), at(30, 1500, true)})
	if want := "M300.0 100.0L300.0 100.0L320.0 50.0M600.0 25.0L600.0 25.0"; c.Line != want || c.Top != "2k" || c.Span != "1 min" {
		t.Errorf("got %+v, want the line %s", c, want)
	}
}

func TestNamesSortByTheirNumber(t *testing.T) {
	t.Parallel()
	if names := []string{"a", "db-2", "db-10", "n", "n9", "n10"}; !slices.IsSortedFunc(names, compareNames) {
		t.Errorf("sorted: %v", slices.SortedFunc(slices.Values(names), compareNames))
	}
}
