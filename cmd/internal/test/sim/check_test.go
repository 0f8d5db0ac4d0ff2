package sim

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// TestCheck judges histories that are written down in testdata/check. A line
// is one operation, times in ms:
//
//	START-END KIND KEY [FIELD] [VALUE] [PX MS] [given DOTS] [R=n] [W=n] -> ok|failed|uncertain|WRONGTYPE [VALUE…] [DOTS]
//
// where DOTS is {a:2,4-4 b:1} as Op.String prints it, without spaces: a:2,4-4;b:1.
func TestCheck(t *testing.T) {
	datadriven.Walk(t, "testdata/check", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			rules := Rules{N: 3, Clocks: !d.HasArg("skewed"), Latest: !d.HasArg("skewed"), Faultless: d.HasArg("faultless"), Durable: true, Healed: never}
			if d.HasArg("sloppy") {
				rules.From = never
			}
			d.MaybeScanArgs(t, "wiped", &rules.Wiped)
			var settled, healed int
			if d.MaybeScanArgs(t, "settled", &settled); settled > 0 {
				rules.Settled = []time.Duration{time.Duration(settled) * time.Millisecond}
			}
			if d.MaybeScanArgs(t, "healed", &healed); healed > 0 {
				rules.Healed = time.Duration(healed) * time.Millisecond
			}
			var ops []*Op
			for i, line := range strings.Split(d.Input, "\n") {
				o, err := parseOp(line)
				if err != nil {
					d.Fatalf(t, "line %d: %v", i+1, err)
				}
				ops = append(ops, o)
			}
			broken := Check(rules, ops)
			if len(broken) == 0 {
				return "ok\n"
			}
			return strings.Join(broken, "\n") + "\n"
		})
	})
}

// TestWriteAvailabilityCheck judges writes that failed, from histories in testdata/reach. The
// first line names the nodes, lines that begin with @ are faults, at so many
// ms, the others operations of TestCheck by client c and, after "at", a node.
func TestWriteAvailabilityCheck(t *testing.T) {
	datadriven.Walk(t, "testdata/reach", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var steps []Step
			var ops []*Op
			lines := strings.Split(d.Input, "\n")
			for _, line := range lines[1:] {
				if at, fault, ok := strings.Cut(line, " "); ok && strings.HasPrefix(at, "@") {
					ms, err := strconv.Atoi(at[1:])
					if err != nil {
						d.Fatalf(t, "%v", err)
					}
					steps = append(steps, Step{At: time.Duration(ms) * time.Millisecond, Fault: fault})
					continue
				}
				line, node, _ := strings.Cut(line, " at ")
				o, err := parseOp(line)
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				o.Node = node
				if o.Outcome != Acked {
					o.Err = "NOQUORUM"
				}
				ops = append(ops, o)
			}
			c := checker{Rules: Rules{N: 3}}
			names := strings.Fields(lines[0])
			c.writable(names, names, steps, ops)
			if len(c.violations) == 0 {
				return "ok\n"
			}
			return strings.Join(c.violations, "\n") + "\n"
		})
	})
}

func parseOp(line string) (*Op, error) {
	asked, told, ok := strings.Cut(line, " -> ")
	words := strings.Fields(asked)
	if !ok || len(words) < 3 {
		return nil, fmt.Errorf("%q is not an operation", line)
	}
	o := &Op{Client: "c", Node: "n", Key: words[2], R: 2, W: 2}
	var start, end int64
	if _, err := fmt.Sscanf(words[0], "%d-%d", &start, &end); err != nil {
		return nil, err
	}
	o.Start, o.End = time.Duration(start)*time.Millisecond, time.Duration(end)*time.Millisecond
	for i, name := range kindNames {
		if name == words[1] {
			o.Kind = Kind(i)
		}
	}
	for words = words[3:]; len(words) > 0; words = words[1:] {
		switch w := words[0]; {
		case w == "PX":
			ms, err := strconv.Atoi(words[1])
			if err != nil {
				return nil, err
			}
			o.TTL, words = time.Duration(ms)*time.Millisecond, words[1:]
		case w == "given":
			o.Given, words = &version.Context{Past: parseDots(words[1])}, words[1:]
		case strings.HasPrefix(w, "R="):
			o.R, _ = strconv.Atoi(w[2:])
		case strings.HasPrefix(w, "W="):
			o.W, _ = strconv.Atoi(w[2:])
		case o.Kind == Incr || o.Kind == LTrim:
			o.By, _ = strconv.ParseInt(w, 10, 64)
		case o.Kind.of() != version.String && o.Field == "":
			o.Field = w
		case o.Kind == HIncr:
			o.By, _ = strconv.ParseInt(w, 10, 64)
		default:
			o.Value = w
		}
	}
	words = strings.Fields(told)
	for i, name := range outcomeNames {
		if name == words[0] {
			o.Outcome = Outcome(i)
		}
	}
	if told == "WRONGTYPE" {
		o.Outcome, o.Err = Failed, "WRONGTYPE of the key"
	}
	for _, w := range words[1:] {
		switch {
		case strings.Contains(w, ":"):
			o.Got.Past = parseDots(w)
		case o.Kind.reads():
			o.Values = append(o.Values, w)
		case o.Kind.pops():
			o.Field, o.Number = w, 1
		default:
			o.Number, _ = strconv.ParseInt(w, 10, 64)
		}
	}
	return o, nil
}

// parseDots reads a:2,4-4;b:1.
func parseDots(s string) vclock.DotSet {
	var past vclock.DotSet
	for pair := range strings.SplitSeq(s, ";") {
		actor, ranges, _ := strings.Cut(pair, ":")
		a := vclock.Actor{ID: uint64(actor[0]-'a'+0xa) << 60}
		for r := range strings.SplitSeq(ranges, ",") {
			lo, hi, ok := strings.Cut(r, "-")
			first, _ := strconv.ParseUint(lo, 10, 64)
			last := first
			if ok {
				last, _ = strconv.ParseUint(hi, 10, 64)
			} else {
				first = 1
			}
			for n := first; n <= last; n++ {
				past = past.With(vclock.Dot{Actor: a, Counter: n}, 0)
			}
		}
	}
	return past
}

func TestStrictQuorums(t *testing.T) {
	t.Parallel()
	const s = time.Second
	steps := []Step{
		{At: 10 * s, Fault: "crash n2"}, {At: 20 * s, Fault: "start n2"}, {At: 21 * s, Fault: "freeze n3"}, {At: 40 * s, Fault: "thaw n3"},
		{At: 60 * s, Fault: "cut n2|n3"}, {At: 61 * s, Fault: "heal"}, {At: 80 * s, Fault: "cut c1|n1"},
	}
	for name, c := range map[string]struct {
		at   time.Duration
		w    int
		want bool
	}{
		"no fault":                           {5 * s, 3, true},
		"one node down":                      {15 * s, 2, true},
		"one node down, and all are needed":  {15 * s, 3, false},
		"a second one, just after the first": {22 * s, 2, false},
		"a second one, long after the first": {35 * s, 2, true},
		"a cut has just healed":              {62 * s, 2, false},
		"only a client is cut off":           {85 * s, 3, true},
	} {
		o := &Op{Node: "n1", R: 2, W: c.w, Start: c.at, End: c.at + time.Millisecond}
		if markStrict(3, []string{"n1", "n2", "n3", "n4"}, steps, []*Op{o}); o.Strict != c.want {
			t.Errorf("%s: strict is %v", name, o.Strict)
		}
	}
}

func TestUnconfirmedClockNeedsAStart(t *testing.T) {
	const s = time.Second
	steps := []Step{
		{At: 10 * s, Fault: "cut n1 | n2 n3"}, {At: 11 * s, Fault: "crash n1"}, {At: 20 * s, Fault: "start n1"},
		{At: 50 * s, Fault: "heal"}, {At: 70 * s, Fault: "cut n1 | n2 n3"},
	}
	for at, isExplained := range map[time.Duration]bool{15 * s: false, 45 * s: true, 55 * s: true, 65 * s: false, 75 * s: false} {
		var c checker
		c.clocksConfirmed([]string{"n1", "n2", "n3"}, steps, []*Op{{Node: "n1", Start: at, End: at + s, Err: timeUnconfirmed}})
		if (len(c.violations) == 0) != isExplained {
			t.Errorf("at %v: %q", at, c.violations)
		}
	}
}
