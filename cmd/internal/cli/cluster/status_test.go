package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// madeUpStatus returns the status of healthy members n1, n2 …, with changes. A change is a line:
// a member, a field and its value; "n2 down"; or "n1 holds n2", for hints.
func madeUpStatus(t *testing.T, members int, changes string) report.Status {
	t.Helper()
	lines := strings.Split(changes, "\n")
	var replies []any
	for i := 1; i <= members; i++ {
		name, state := fmt.Sprint("n", i), "up"
		var m []any // of two fields with one name, the first counts
		for _, line := range lines {
			switch words := strings.SplitN(line, " ", 3); {
			case words[0] != name && words[0] != "all":
			case words[1] == "down":
				state = "down"
				m = append(m, "condition", nil, "disk-bytes", -1, "disk-free", -1, "lag", -1, "unstepped", -1,
					"last-full", -1, "strays", -1, "lost", -1, "collected", -1)
			case words[1] == "holds":
				m = append(m, "hints-for", []any{[]any{"owner", words[2], "cells", 300, "bytes", 9000, "age", 1500, "rate", "0.0"}})
			default:
				m = append(m, words[1], words[2])
			}
		}
		var seen []any
		for by := 1; by <= members; by++ {
			if by != i {
				seen = append(seen, []any{fmt.Sprint("n", by), state})
			}
		}
		addr := func(port int) string { return fmt.Sprintf("192.168.100.%d:%d", 100+i, port) }
		replies = append(replies, append(m, "name", name, "state", state, "condition", "ok", "seen-by", seen,
			"slots", min(3*16384/members, 16384), "weight", 1, "version", "0.9.0", "protocol", "3-4",
			"addr", addr(6379), "cluster-addr", addr(9379), "peer-addr", addr(7379), "http-addr", addr(8379),
			"disk-bytes", 3<<30, "disk-free", 97<<30, "lag", 930, "unstepped", 5, "last-full", 1_700_000_000_000,
			"strays", 0, "lost", 0, "collected", 12))
	}
	s, err := report.Parse([]any{"cluster", "00c0ffee00c0ffee", "self", "n1", "n", 3, "r", 2, "w", 2,
		"placement", "equal", "partitions", 4096, "protocol", 4,
		"members", replies, "backup", "2h0m0s ago by n1, verified, 9 keys: /backups/a.rdb; next in 22h0m0s"})
	if err != nil {
		t.Fatal(err)
	}
	s.Connection = " -a 192.168.100.101:6379"
	return s
}

// TestStatusOutput: `status members=N [width=COLUMNS] [verbose]` prints a made-up cluster. On a
// terminal, no line may be wider than it.
func TestStatusOutput(t *testing.T) {
	t.Parallel()
	datadriven.RunTest(t, "testdata/status", func(t *testing.T, d *datadriven.TestData) string {
		var out strings.Builder
		var members int
		p := statusPrinter{w: &out, verbose: d.HasArg("verbose")}
		d.ScanArgs(t, "members", &members)
		d.MaybeScanArgs(t, "width", &p.width)
		s := madeUpStatus(t, members, d.Input)
		if err := p.printStatus(s, s.Findings()); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if p.width > 0 && len(line) > p.width {
				t.Errorf("%s: a line has %d columns: %s", d.Pos, len(line), line)
			}
		}
		return out.String()
	})
}

func TestPipeIsNoTerminal(t *testing.T) {
	t.Parallel()
	if width := terminalWidth(&strings.Builder{}); width != 0 {
		t.Errorf("a buffer is %d columns wide", width)
	}
}

func TestOlderNodeDoesNotSayAllIsWell(t *testing.T) {
	t.Parallel()
	for changes, want := range map[string]string{
		"": "", "n1 version 0.10.0": "", "n3 version 0.10.0+devel": "n3", "n2 version 0.10.0\nn2 down\nn3 version 1.0.0": "n3",
		"n3 version 0.9.1": "", "n1 protocol 3": "", // a patch, and --compatible-with
	} {
		s := madeUpStatus(t, 3, changes)
		newer, _ := s.NewerMember()
		if s.Unasked = newer.Name; s.Unasked != want || (len(s.Findings()) > 0) != (want != "") {
			t.Errorf("%q: the newer member is %q, and the findings are %v", changes, s.Unasked, s.Findings())
		}
	}
}
