package compare

import (
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

func TestWorstRowsComeFirst(t *testing.T) {
	t.Parallel()
	costing := func(micros time.Duration) []sample {
		s := sampleAt(1000)
		s.Times, s.Failed, s.servers = s.Times[:1000], 0, micros*time.Millisecond
		return []sample{s}
	}
	r := ranking{systems: []*system.System{{Name: "dynaring", Program: "dynaring"}, {Name: "Kvrocks"}}}
	read, write := suite.Row{Load: load.Get.Singly()}, suite.Row{Load: load.Set.Singly()}
	r.add(read, row{"own", [][]sample{costing(5), nil}})
	r.add(read, row{"cheap", [][]sample{costing(10), costing(20)}})
	r.add(write, row{"even", [][]sample{costing(40), costing(20)}})
	r.add(read, row{"dear", [][]sample{costing(60), costing(20)}})
	r.add(read, row{"alike", [][]sample{costing(20), costing(20)}})
	var out strings.Builder
	r.print(&out, measure.Options{Markdown: true})
	const want = `- **dynaring:** 1 of 4 rows take over 2 times the CPU of Kvrocks. The median ratio is 1.00 for 3 reads, and 2.00 for 1 writes.

| Read | × Kvrocks | µs: dynaring | Kvrocks | per second: dynaring | Kvrocks |
|---|---|---|---|---|---|
| dear | **3.00** | 60 | 20 | 1,000 | 1,000 |
| alike | 1.00 | 20 | 20 | 1,000 | 1,000 |
| cheap | 0.50 | 10 | 20 | 1,000 | 1,000 |
| own | – | 5.0 | – | 1,000 | – |

| Write | × Kvrocks | µs: dynaring | Kvrocks | per second: dynaring | Kvrocks |
|---|---|---|---|---|---|
| even | 2.00 | 40 | 20 | 1,000 | 1,000 |
`
	if !strings.HasPrefix(out.String(), want) || r.failures != nil {
		t.Errorf("%v\n%s", r.failures, &out)
	}
}

func TestTurnsFitTheTimeThatIsLeft(t *testing.T) {
	t.Parallel()
	o := measure.Options{Turn: 400 * time.Millisecond, Within: 10 * time.Minute}
	const turns = 1000
	for spent, want := range map[time.Duration]time.Duration{
		0: o.Turn,
		o.Within - endReserve - turns*(turnOverhead+o.Turn/2): o.Turn / 2,
		time.Hour: minTurn,
	} {
		if got := fitTurn(o, spent, turns); got != want {
			t.Errorf("after %v: %v, not %v", spent, got, want)
		}
	}
}
