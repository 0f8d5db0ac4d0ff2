package cluster

import (
	"strings"
	"testing"
)

func historyText(t *testing.T, width int, name string) string {
	event := func(kind, name, detail string) any {
		return []any{"id", "e1", "time", int64(1500), "kind", kind, "name", name, "detail", detail, "issuer", name}
	}
	var b strings.Builder
	if err := printHistory(&b, width, []any{
		event("found", "", "cluster=0123456789abcdef n=3 placement=equal partitions=256"),
		event("ready", name, "slots=0-63,70,128-191"),
		event("handover", name, "slots=129"),
	}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestHistoryFitsATerminal(t *testing.T) {
	const want = `TIME (UTC)           KIND      NAME  ISSUER  DETAIL
1970-01-01 00:00:01  found     -     -       cluster=0123456789abcdef n=3
                                             placement=equal partitions=256
1970-01-01 00:00:01  ready     n1    n1      slots=129
1970-01-01 00:00:01  handover  n1    n1      slots=129
`
	if got := historyText(t, 80, "n1"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	for name := "x"; len(name) <= 64; name += "x" {
		for line := range strings.SplitSeq(historyText(t, 80, name), "\n") {
			if len(line) > 80 {
				t.Fatalf("a line has %d columns: %q", len(line), line)
			}
		}
	}
}

func TestHistoryInAPipeHasAllFields(t *testing.T) {
	const want = `ID  TIME                      KIND      NAME  ISSUER  DETAIL
e1  1970-01-01T00:00:01.500Z  found     -     -       cluster=0123456789abcdef n=3 placement=equal partitions=256
e1  1970-01-01T00:00:01.500Z  ready     n1    n1      slots=0-63,70,128-191
e1  1970-01-01T00:00:01.500Z  handover  n1    n1      slots=129
`
	if got := historyText(t, 0, "n1"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestHistoryNamesACancelledReplacement(t *testing.T) {
	var b strings.Builder
	err := printHistory(&b, 80, []any{
		[]any{"kind", "replace", "name", "n4", "detail", "by=n7"},
		[]any{"kind", "replace", "name", "n4", "detail", "by=n4"},
	})
	if got := b.String(); err != nil || !strings.Contains(got, "by=n7\n") || !strings.HasSuffix(got, "cancelled\n") {
		t.Errorf("%v\n%s", err, got)
	}
}
