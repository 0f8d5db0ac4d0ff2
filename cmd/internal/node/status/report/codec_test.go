package report

import (
	"reflect"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// fill gives every tagged field below v a value of its own, which is not zero.
func fill(v reflect.Value, next *int64) {
	*next++
	switch {
	case v.CanInt():
		v.SetInt(*next * 1e6) // whole milliseconds
	case v.CanFloat():
		v.SetFloat(float64(*next) + 0.5)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(Text(*next))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0), next)
		fill(v.Index(1), next)
	default:
		for i := range v.NumField() {
			if name, _ := tagOf(v, i); name != "" || v.Type() != reflect.TypeFor[Status]() {
				fill(v.Field(i), next)
			}
		}
	}
}

// A field of a member that has no tag, or the name of another, fails this test.
func TestEveryFieldSurvivesTheReply(t *testing.T) {
	t.Parallel()
	var s Status
	fill(reflect.ValueOf(&s).Elem(), new(int64))
	if got, err := Parse(s.Reply()); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("%+v\nbecame\n%+v, %v", s, got, err)
	}
}

func TestReplyOnTheWire(t *testing.T) {
	t.Parallel()
	encode := func(s Status, protocol int) string {
		return strings.ReplaceAll(string(proto.AppendValue(nil, s.Reply(), protocol)), "\r\n", " ")
	}
	const want = "%13 $7 cluster $1 c $4 self $2 n1 $1 n :3 $1 r :2 $1 w :1 $9 placement $5 equal $10 partitions :4 " +
		"$8 protocol :5 $13 versions-read $0  $5 apart *0 $7 members *0 $6 backup $0  $15 backup-problems *0 "
	if got := encode(Status{Cluster: "c", Self: "n1", N: 3, R: 2, W: 1, Placement: "equal", Partitions: 4, Protocol: 5}, proto.RESP3); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	s := Status{Tokens: 8, Eviction: "off", Members: []Member{{Name: "n2"}}} // which did not answer
	for protocol, parts := range map[int][]string{
		proto.RESP2: {"partitions :0 $6 tokens :8 $8 eviction $3 off $8 protocol", "hints :-1 ", "peer-tls $-1 ", "hints-for *-1 ", "tasks *0 "},
		proto.RESP3: {"hints :-1 ", "peer-tls _ ", "hints-for _ ", "tasks *0 "},
	} {
		for _, part := range parts {
			if got := encode(s, protocol); !strings.Contains(got, part) {
				t.Errorf("%q is missing from %s", part, got)
			}
		}
	}
}

func TestParseReadsOtherReleases(t *testing.T) {
	t.Parallel()
	s, err := Parse([]any{"later", 1, "members", []any{[]any{"name", "n1", "condition", "ok", "later", []any{1}}}})
	if err != nil {
		t.Fatal(err)
	}
	if m := s.Members[0]; m.Name != "n1" || m.DiskFree >= 0 || m.Lag >= 0 || m.Databases != 0 || m.HintsFor != nil {
		t.Errorf("got %+v", m)
	}
}
