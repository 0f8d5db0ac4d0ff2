package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Each node answers after 10 ms, as its name says. A node that is down never does.
func TestGather(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name, nodes string
		round       Round[string]
		acks, asked int
		took        time.Duration
	}{
		{"only as many as are needed", "ok ok ok", Round[string]{Need: 2}, 2, 2, 10 * ms},
		{"one more after a failure", "fail ok ok ok", Round[string]{Need: 2}, 2, 3, 20 * ms},
		{"one more when it takes long", "ok silent ok ok", Round[string]{Need: 2, HedgeAfter: 100 * ms}, 2, 3, 120 * ms},
		{"no wait once it is hopeless", "silent fail fail", Round[string]{Need: 2}, 0, 3, 20 * ms},
		{"too few from the start", "ok", Round[string]{Need: 2}, 0, 1, 0},
		{"all", "ok fail ok", Round[string]{}, 2, 3, 10 * ms},
		{"all, until the deadline", "ok silent", Round[string]{}, 1, 2, time.Second},
		{"nobody", "", Round[string]{}, 0, 0, 0},
		{"a node that is down is given up", "ok down", Round[string]{Up: func(node string) bool { return node != "down" }}, 1, 2, 30 * ms},
		{"stopped by an answer", "silent ok", Round[string]{Answer: func(_ int, answer string, _ error) bool { return answer == "ok" }}, 1, 2, 10 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, asked, began := c.round, 0, time.Now()
			r.Nodes, r.Deadline = strings.Fields(c.nodes), began.Add(time.Second)
			r.Ask = func(i int, done func(string, error)) {
				asked++
				time.AfterFunc(10*ms, func() {
					switch node := r.Nodes[i]; node {
					case "ok":
						done(node, nil)
					case "fail":
						done("", errors.New(node))
					}
				})
			}
			if acks := Gather(t.Context(), r); acks != c.acks || asked != c.asked || time.Since(began) != c.took {
				t.Errorf("%s: %d of %d have answered after %v, want %d of %d after %v", c.name, acks, asked, time.Since(began), c.acks, c.asked, c.took)
			}
		})
	}
}
