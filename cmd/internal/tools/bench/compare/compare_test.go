package compare

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
	"github.com/dynaring/dynaring/storage/testenv"
)

// sampleAt is a turn of one second in which SET had the given rate, and one request failed.
func sampleAt(rate int) sample {
	return sample{load: load.Set.Singly(), Result: load.Result{Times: make(load.Times, rate+1), Failed: 1, Took: time.Second}}
}

func TestFiguresOfASample(t *testing.T) {
	t.Parallel()
	s := sample{load: load.Set.Pipelined(), Result: load.Result{Failed: 4, Took: 2 * time.Second}, servers: 3 * time.Second}
	for i := range 1000 {
		s.Times = append(s.Times, time.Duration(i+1)*time.Second)
	}
	for _, c := range []struct {
		figure
		want float64
	}{{rate, 7998}, {p50, 501e3}, {p99, 991e3}, {p999, 1000e3}, {longest, 1000e3}, {cpu, 3e6 / 15996}} {
		if got := c.of(s); got != c.want {
			t.Errorf("%s: %v, not %v", c.title, got, c.want)
		}
	}
}

func TestRatioIsTakenPerRound(t *testing.T) {
	t.Parallel()
	r := results{
		systems: []*system.System{{Name: "first"}, {Name: "x"}},
		rows: []row{{"SET", [][]sample{
			{sampleAt(1000), sampleAt(2000), sampleAt(4000)},
			{sampleAt(500), sampleAt(600), sampleAt(2000)},
		}}},
	}
	var out strings.Builder
	r.print(&out, measure.Options{Markdown: true}, []figure{rate})
	for _, want := range []string{
		"(relative to first):\n\n|  | first | x |\n|---|---|---|\n| SET | 2,000 | 600 (0.50) |\n",
		"Failed requests: 3 of first; 3 of x.\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

func TestUnknownLoadIsRefused(t *testing.T) {
	t.Parallel()
	c := comparison{loads: load.Both(load.Set)}
	if trials, err := c.selectTrials([]string{"SET/16"}); err != nil || len(trials) != 1 || trials[0].Pipeline != 16 {
		t.Errorf("%v, %v", trials, err)
	}
	if _, err := c.selectTrials([]string{"SET", "GET"}); err == nil || !strings.Contains(err.Error(), "SET/16,SET") {
		t.Errorf("the error does not list the loads: %v", err)
	}
}

// A reply without a value counts as a failure. The turns are long enough to use up the stock.
func TestPopsFindElements(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "redis-server")
	l, port := listen(t)
	l.Close()
	pop := load.RPop
	pop.Stock = 3 * pop.Numbers
	r, err := comparison{systems: []system.Spec{system.SingleRedis()}, loads: load.Both(pop)}.
		measure(t.Context(), measure.Options{Rounds: 3, Turn: time.Minute, Clients: 7, Port: port, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range r.rows {
		for _, s := range row.samples[0] {
			if s.Failed > 0 || s.Sent(s.load) < pop.Stock {
				t.Errorf("%s: %d of %d failed: %s", row.name, s.Failed, s.Sent(s.load), s.Error)
			}
		}
	}
}

func TestPortThatIsTakenIsRefused(t *testing.T) {
	t.Parallel()
	l, port := listen(t)
	defer l.Close()
	_, err := system.Dynaring("dynaring", "true").Start(t.Context(), measure.Options{Port: port, Dir: t.TempDir()})
	if !errors.Is(err, syscall.EADDRINUSE) {
		t.Error(err)
	}
}

func listen(t *testing.T) (l net.Listener, port int) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l, l.Addr().(*net.TCPAddr).Port
}
