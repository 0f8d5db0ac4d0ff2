package cluster

import (
	"bytes"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

func TestPrintPlan(t *testing.T) {
	plan, err := report.ParseRecord([]any{
		"bytes", int64(3 << 20), "ms", int64(1400), "balance-now", "1.00", "balance-then", "1.02", "zones-now", int64(1), "zones-then", int64(2),
		"moves", []any{[]any{"from", "n1", "to", "n2", "slots", int64(64), "bytes", int64(3 << 20)}},
		"members", []any{[]any{"name", "n1", "zone", "a", "weight", int64(1), "slots-now", int64(128), "slots-then", int64(64)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := printPlan(&b, plan); err != nil {
		t.Fatal(err)
	}
	want := `NAME  ZONE  WEIGHT  SLOTS-NOW  SLOTS-THEN
n1    a     1       128        64

FROM  TO  SLOTS  BYTES
n1    n2  64     3.0 MiB

About 3.0 MiB would move, in 1s at least, at the current rate of background work.
The fullest node would own 1.02 times the mean of its weight (now 1.00).
Every key would be in 2 zones or more (now 1).
`
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

// If nothing would move, no empty table is printed, and nothing about data.
func TestPrintPlanThatMovesNothing(t *testing.T) {
	plan, err := report.ParseRecord([]any{
		"bytes", int64(0), "ms", int64(0), "balance-now", "1.00", "balance-then", "1.00", "zones-now", int64(1), "zones-then", int64(1),
		"moves", []any{},
		"members", []any{[]any{"name", "n1", "weight", int64(1), "slots-now", int64(128), "slots-then", int64(128)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := printPlan(&b, plan); err != nil {
		t.Fatal(err)
	}
	want := `NAME  WEIGHT  SLOTS-NOW  SLOTS-THEN
n1    1       128        128

Nothing would move.
The fullest node would own 1.00 times the mean of its weight (now 1.00).
`
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

// The duration is printed even if almost nothing moves, unless it is unknown.
func TestPrintPlanThatMovesLittle(t *testing.T) {
	for ms, want := range map[int64]string{
		-1:   "About 3.0 KiB would move.",
		0:    "About 3.0 KiB would move, in less than a second.",
		999:  "About 3.0 KiB would move, in less than a second.",
		1000: "About 3.0 KiB would move, in 1s at least,",
	} {
		plan := report.Record{
			{Key: "bytes", Value: int64(3 << 10)}, {Key: "ms", Value: ms},
			{Key: "moves", Value: []any{[]any{"from", "n1", "to", "n2"}}}, {Key: "members", Value: []any{}},
		}
		var b bytes.Buffer
		if err := printPlan(&b, plan); err != nil || !strings.Contains(b.String(), want) {
			t.Errorf("%d ms: %v, got\n%s", ms, err, b.String())
		}
	}
}

// Flags may come before, between and after the positional arguments.
func TestFlagsAmongArguments(t *testing.T) {
	for _, line := range [][]string{{"join", "n4", "--zone", "b"}, {"join", "--zone", "b", "n4"}, {"--zone", "b", "join", "n4"}} {
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		zone := fs.String("zone", "", "")
		if err := fs.Parse(line); err != nil {
			t.Fatal(err)
		}
		words, err := parseInterspersed(fs, fs.Args())
		if err != nil || !slices.Equal(words, []string{"join", "n4"}) || *zone != "b" {
			t.Errorf("%v: words %v, zone %q, %v", line, words, *zone, err)
		}
	}
}

func TestPlanWords(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ args, weights, zones, want string }{
		{"join n4 n5", "", "", "[join n4 join n5]"},
		{"join n4 n5", "2", "a b", "[join n4 WEIGHT 2 ZONE a join n5 WEIGHT 2 ZONE b]"},
		{"join n4 n5 n6", "", "a b", "--zone is given 2 times for 3 nodes"},
		{"join n4", "", "a b", "[join n4 ZONE b]"},
		{"join n4 zone b", "", "", "[join n4 zone b]"},
		{"replace n2 n4", "", "", "[replace n2 n4]"},
		{"join", "", "", "say what to plan"},
	} {
		words, err := planWords(strings.Fields(c.args), strings.Fields(c.weights), strings.Fields(c.zones))
		if got := fmt.Sprint(words, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
