package report

import (
	"reflect"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

func TestNodeStates(t *testing.T) {
	t.Parallel()
	lost := func(seen ...any) []any {
		return []any{"n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", seenBy(seen...)}
	}
	for want, changes := range map[string][]any{
		"up":           nil,
		"down":         lost("n1", "down", "n3", "down"),
		"unreachable":  lost("n1", "down", "n3", "up"),
		"connecting":   lost("n1", connecting, "n3", connecting),
		"wrong secret": lost("n1", otherSecret, "n3", otherSecret),
		"incompatible": lost("n1", incompatible, "n3", incompatible),
		"joining":      {"n2", "coming", 100},
		"leaving":      {"n2", "leaving", "yes"},
		"starting":     {"n2", "condition", "loading"},
		"disk full":    {"n2", "condition", "disk-full", "n2", "leaving", "yes"},
		"no quorum":    {"n2", "condition", "noquorum"},
	} {
		if got := threeMembers(t, changes...).Nodes()[1]; got.State != want || got.Down != (want == "down") {
			t.Errorf("%+v, want %s", got, want)
		}
	}
}

// The command line gets the reply from a client library, and the console from the handler.
func TestParseReadsBothFormsOfAReply(t *testing.T) {
	t.Parallel()
	decoded := []any{"backup-problems", []any{"it failed"}, "members", []any{
		[]any{"name", "n1", "state", "down", "slots", int64(7), "seen-by", []any{[]any{"n2", "connecting"}}, "hints-for", nil},
	}}
	inProcess := proto.Map{"backup-problems", []string{"it failed"}, "members", []any{
		proto.Map{"name", "n1", "state", "down", "slots", 7, "seen-by", []any{[]string{"n2", "connecting"}}, "hints-for", proto.NullArray{}},
	}}
	want := []Node{{Name: "n1", State: "connecting", Slots: 7, HintsHeld: -1, DiskBytes: -1, DiskFree: -1}}
	for _, reply := range []any{decoded, inProcess} {
		s, err := Parse(reply)
		if err != nil || !reflect.DeepEqual(s.Nodes(), want) || s.Headline(s.Findings()) != "To do: it failed" {
			t.Errorf("%T: %+v, %q, %v", reply, s.Nodes(), s.Headline(s.Findings()), err)
		}
	}
	for _, reply := range []any{"OK", []any{"members"}, []any{1, 2}, []any{"members", "n1"}} {
		if _, err := Parse(reply); err == nil {
			t.Errorf("%v was read as a status", reply)
		}
	}
}

func TestPartsOfAFinding(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][3]string{
		"n1 is connecting to n2":   {"n1 is connecting to n2", "", ""},
		"n1 has failed: sync: EIO": {"n1 has failed", "sync: EIO", ""},
	} {
		f := new(Findings).relay(text)
		if got := [3]string{f.Problem, f.Advice, f.Command}; got != want || f.String() != text {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
