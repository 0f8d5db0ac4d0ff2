package tally

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"
)

// TestTally replays testdata/tally: a quorum, then what its owners do, one a
// line, and what the tally says after each.
func TestTally(t *testing.T) {
	datadriven.RunTest(t, "testdata/tally", func(t *testing.T, d *datadriven.TestData) string {
		var names []string
		need, voters := 0, uint64(0)
		for _, arg := range d.CmdArgs {
			switch arg.Key {
			case "need":
				d.ScanArgs(t, "need", &need)
			case "present":
				for _, n := range arg.Vals {
					voters |= Bit(len(names))
					names = append(names, n)
				}
			default: // pending, down, fallback: positions without a vote
				names = append(names, arg.Vals...)
			}
		}
		y := New(need, voters)
		var out strings.Builder
		say := func(what string) {
			fmt.Fprintf(&out, "%s: %v, %d of %d", what, y.Outcome(), y.Acks(), y.Need)
			if y.Outcome() == Pending {
				fmt.Fprintf(&out, ", %d more to ask", y.Shortfall())
			}
			out.WriteByte('\n')
		}
		say("at first")
		for line := range strings.Lines(d.Input) {
			who, what, _ := strings.Cut(strings.TrimSpace(line), " ")
			pos := slices.Index(names, who)
			if pos < 0 {
				d.Fatalf(t, "%s is not an owner", who)
			}
			switch what {
			case "is asked":
				y.MarkAsked(pos)
			case "stands in", "is asked once more":
				y.AddFallback(pos)
				y.ResetAnswer(pos)
				y.MarkAsked(pos)
			case "acks":
				y.RecordAnswer(pos, true)
			case "fails":
				y.RecordAnswer(pos, false)
			default:
				d.Fatalf(t, "%q?", what)
			}
			say(strings.TrimSpace(line))
		}
		return out.String()
	})
}

// open returns the set of voters that have not been asked yet.
func (t *Tally) open() uint64 { return t.Voters &^ (t.Asked | t.Succeeded | t.Failed) }

// drawTally draws a quorum and one answer for each of some of its owners.
func drawTally(t *rapid.T) (y Tally, answers []answered) {
	width := rapid.IntRange(1, 9).Draw(t, "owners")
	voters := rapid.Uint64Range(0, 1<<width-1).Draw(t, "voters")
	y = New(rapid.IntRange(0, width).Draw(t, "need"), voters)
	for pos := range width {
		if rapid.Bool().Draw(t, "answers") {
			answers = append(answers, answered{pos, rapid.Bool().Draw(t, "ok")})
		}
	}
	return y, answers
}

type answered struct {
	pos int
	ok  bool
}

func (y Tally) after(answers []answered) Tally {
	for _, a := range answers {
		y.RecordAnswer(a.pos, a.ok)
	}
	return y
}

// The order of the answers decides nothing.
func TestTallyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		y, answers := drawTally(t)
		shuffled := rapid.Permutation(answers).Draw(t, "another order")
		if a, b := y.after(answers), y.after(shuffled); a != b {
			t.Fatalf("%v in order %v, %v in order %v", a, answers, b, shuffled)
		}
	})
}

// The tally agrees with counting by hand: only voters, each once, by their
// first answer.
func TestTallyCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		y, answers := drawTally(t)
		again := slices.Clone(answers)
		for i := range again {
			again[i].ok = rapid.Bool().Draw(t, "ok the second time")
		}
		got := y.after(answers).after(again)
		acks, possible := 0, bits.OnesCount64(y.Voters)
		for _, a := range answers {
			votes := y.Voters&Bit(a.pos) != 0
			if votes && a.ok {
				acks++
			}
			if votes && !a.ok {
				possible--
			}
		}
		want := Pending
		switch {
		case acks >= y.Need:
			want = Met
		case possible < y.Need:
			want = Missed
		}
		if got.Outcome() != want || got.Acks() != acks {
			t.Fatalf("%v with %d acks, want %v with %d", got.Outcome(), got.Acks(), want, acks)
		}
	})
}

// A tally's outcome never changes once it is decided.
func TestTallyDecidesOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		y, answers := drawTally(t)
		decided := y.Outcome()
		for _, a := range answers {
			o := y.RecordAnswer(a.pos, a.ok)
			if decided != Pending && o != decided {
				t.Fatalf("%v became %v", decided, o)
			}
			decided = o
		}
	})
}

// A tally always decides if as many nodes are asked as it is short of, until none is short or
// left, and all of them answer.
func TestTallyShortfall(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		y, _ := drawTally(t)
		for y.Outcome() == Pending {
			ask := y.Shortfall()
			if ask == 0 || bits.OnesCount64(y.open()) < ask {
				t.Fatalf("pending with %d to ask of %b, nobody waited for", ask, y.open())
			}
			for range ask {
				y.MarkAsked(bits.TrailingZeros64(y.open()))
			}
			if y.Shortfall() != 0 {
				t.Fatalf("short by %d after asking", y.Shortfall())
			}
			for w := y.Waiting(); w != 0; w &= w - 1 {
				y.RecordAnswer(bits.TrailingZeros64(w), rapid.Bool().Draw(t, "ok"))
			}
		}
	})
}

// No number of other answers replaces that of a required voter, such as the writer if it alone
// syncs.
func TestTallyRequiredVoter(t *testing.T) {
	with := func(answers ...int) Outcome { // positions that succeed; -1-pos for one that fails
		tl := New(2, 7)
		tl.Required = Bit(0)
		for _, a := range answers {
			tl.RecordAnswer(max(a, -1-a), a >= 0)
		}
		return tl.Outcome()
	}
	for _, c := range []struct {
		answers []int
		want    Outcome
	}{
		{[]int{1, 2}, Pending}, {[]int{1, 2, 0}, Met}, {[]int{0, 1}, Met}, {[]int{0}, Pending},
		{[]int{1, 2, -1}, Missed}, {[]int{-1}, Missed}, {[]int{0, -2, -3}, Missed},
	} {
		if got := with(c.answers...); got != c.want {
			t.Errorf("%v: %v, want %v", c.answers, got, c.want)
		}
	}
}
