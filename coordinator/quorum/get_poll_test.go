package quorum

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
)

// TestPoll replays testdata/poll: a read that node n0 runs, then one event a line, and the
// nodes that are asked because of it. Nodes are late after 20 ms, and owners have 100 ms until
// fallbacks are asked.
func TestPoll(t *testing.T) {
	datadriven.RunTest(t, "testdata/poll", func(t *testing.T, d *datadriven.TestData) string {
		o, owners, need := newScripted(), nodesOf(d, "owners"), 0
		for _, n := range nodesOf(d, "degraded") {
			o.hear(n, "is degraded")
		}
		d.ScanArgs(t, "need", &need)
		p := poll{self: "n0", targets: slices.Clone(owners), fallbacks: nodesOf(d, "fallbacks")}
		p.owners = (tally.Bit(len(owners)) - 1) << 1
		if here := slices.Index(owners, p.self); here >= 0 {
			p.targets = slices.Delete(p.targets, here, here+1)
			p.owners = tally.Bit(len(owners)) - 1
		}
		p.tally = tally.New(need, p.owners)
		d.MaybeScanArgs(t, "origin", &p.origin)

		now := time.Unix(0, 0)
		half, settled := now.Add(100*time.Millisecond), false
		var out strings.Builder
		say := func(what, more string) {
			var asked []string
			for to := p.tally.TakeUnsent(); to != 0; to &= to - 1 {
				pos := bits.TrailingZeros64(to)
				who := p.targets[pos-1]
				if p.relayed&tally.Bit(pos) != 0 {
					who += " through " + p.origin
				}
				asked = append(asked, who)
			}
			if len(asked) > 0 {
				what += ": asks " + strings.Join(asked, ", ") + ";"
			} else {
				what += ":"
			}
			fmt.Fprintf(&out, "%s %v, %d of %d%s\n", what, p.result, p.tally.Acks(), need, more)
		}
		if p.owners&tally.Bit(0) != 0 {
			p.tally.MarkAsked(0)
			p.tally.RecordAnswer(0, true)
			settled = true
		}
		p.advance(settled, now, o)
		say("at first", "")
		for line := range strings.Lines(d.Input) {
			line = strings.TrimSpace(line)
			who, what, _ := strings.Cut(line, " ")
			if wait, err := time.ParseDuration(who); err == nil {
				now = now.Add(wait)
				last, more := now.Add(time.Second), ""
				if next := p.hedge(now, half, last, o); next != last {
					more = fmt.Sprintf(", looks again after %v", next.Sub(now))
				}
				say(line, more)
				continue
			}
			if o.hear(who, what) {
				continue
			}
			pos := 1 + slices.Index(p.targets, who)
			switch what {
			case "answers", "keeps a hint":
				settled = true
			case "keeps nothing", "fails":
			case "times out":
				p.overloaded |= tally.Bit(pos)
			case "breaks off":
				p.retryRelayed(tally.Bit(pos), now, o)
				say(line, "")
				continue
			default:
				d.Fatalf(t, "%q?", line)
			}
			p.tally.RecordAnswer(pos, what != "fails" && what != "times out")
			p.advance(settled, now, o)
			say(line, "")
		}
		return out.String()
	})
}
