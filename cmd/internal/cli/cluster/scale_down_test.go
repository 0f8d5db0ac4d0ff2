package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// statusOfMembers returns the status of a cluster with three copies. members are names, each with
// ":down" or ":leaving" if that holds.
func statusOfMembers(members string) report.Status {
	s := report.Status{N: 3}
	for member := range strings.FieldsSeq(members) {
		words := strings.Split(member, ":")
		m := report.Member{Name: words[0], State: "up", Leaving: slices.Contains(words, "leaving")}
		if slices.Contains(words, "down") {
			m.State = "down"
		}
		s.Members = append(s.Members, m)
	}
	return s
}

func TestSurplusMembers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		members  string
		replicas int
		want     string // all and untold, or the start of the error
	}{
		{"db-0 db-1 db-2", 3, "[] []"},
		{"db-0 db-1 db-2", 5, "[] []"},
		{"db-0 db-1:down", 3, "[] []"},
		{"db-0 db-1 db-10 db-2 db-3", 3, "[db-10 db-3] [db-10 db-3]"},
		{"db-0 db-1 db-2 db-3:leaving db-4", 3, "[db-3 db-4] [db-4]"},
		{"db-0 db-1 db-2 db-x-7 db-07 db-+7 db7 7 vm-7", 3, "[] []"},
		{"db-0 db-1 db-2 vm-1", 2, "[db-2] [db-2]"},
		{"db-0 db-1:down db-2 db-3 db-4", 4, "[db-4] [db-4]"},
		{"db-0 db-1:down db-2 db-3:leaving", 3, "[db-3] []"},
		{"db-0 db-1 db-2 db-3", 2, "refused: without db-2, db-3 there are 2 members"},
		{"db-0 db-1 db-2:leaving db-3", 3, "refused: without db-3 there are 2 members"},
		{"db-0 db-1 db-2 db-3 db-4:down", 3, "obstacle: db-4 is down"},
		{"db-0 db-1 db-2 db-3:leaving:down", 3, "obstacle: db-3 is down"},
		{"db-0 db-1:down db-2 db-3", 3, "obstacle: db-3 would have to wait for db-1"},
	} {
		all, untold, err := statefulSet{"db", c.replicas}.surplus(statusOfMembers(c.members))
		got := fmt.Sprint(all, untold)
		if _, mayPass := errors.AsType[obstacle](err); mayPass {
			got = "obstacle: " + err.Error()
		} else if err != nil {
			got = "refused: " + err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s, to %d replicas: got %q, want %q", c.members, c.replicas, got, c.want)
		}
	}
}

func TestSkippingNeedsCertainty(t *testing.T) {
	t.Parallel()
	notFound, timeout := &net.DNSError{IsNotFound: true}, &net.DNSError{IsTimeout: true}
	for _, c := range []struct {
		current int
		dns     error
		want    bool
	}{
		{3, nil, true},
		{2, timeout, true},
		{4, nil, false},
		{4, notFound, false},
		{0, nil, false},
		{0, timeout, false},
		{0, notFound, true},
	} {
		lookup := func(context.Context, string) ([]string, error) { return nil, c.dns }
		if got := (statefulSet{"db", 3}).keepsAllPods(t.Context(), c.current, "db:6379", lookup); got != c.want {
			t.Errorf("%d pods now, DNS says %#v: got %v", c.current, c.dns, got)
		}
	}
}
