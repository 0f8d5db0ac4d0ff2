package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// One side of a partition ends logins in every way, and the other renews them in every way, earlier or later. Afterwards
// all nodes show what the first side did (invariant: expiry is no write).
func TestRenewalsUndoNothing(t *testing.T) {
	t.Run("partition", func(t *testing.T) {
		inSite(t, 3, nil, func(s *siteRun) {
			s.want("eu3", "DQUORUM R 1 W 1", "")
			s.renewApart("eu1", "eu3", func() { s.Net.Partition([]string{"eu1", "eu2"}, []string{"eu3"}) })
		})
	})
	t.Run("sites", func(t *testing.T) {
		inTwoSites(t, nil, func(s *siteRun) { s.renewApart("eu1", "us1", func() { s.cut("us") }) })
	})
}

// renewalRace is a login with one ending and one renewal.
type renewalRace struct {
	loginKind
	ending      loginEnding
	renewal     string
	renewsFirst bool
}

func renewalRaces() (all []renewalRace) {
	for _, kind := range loginKinds {
		for _, ending := range append([]loginEnding{{"SET KEY new", "OK"}}, kind.endings...) {
			for _, renewal := range kind.renewals {
				all = append(all, renewalRace{kind, ending, renewal, true}, renewalRace{kind, ending, renewal, false})
			}
		}
	}
	return all
}

func (s *siteRun) renewApart(ender, renewer string, cut func()) {
	races := renewalRaces()
	on := func(i int, command string) string { return strings.Replace(command, "KEY", fmt.Sprint("login", i), 1) }
	renew := func(first bool) {
		for i, r := range races {
			if r.renewsFirst == first {
				s.each(renewer, 1, on(i, r.renewal))
				s.want(renewer, on(i, r.read), "old")
			}
		}
		time.Sleep(time.Second)
	}
	for i, r := range races {
		s.each(ender, 1, on(i, r.create))
	}
	succeed(s.t, s.AwaitSettled())
	cut()
	time.Sleep(detection)
	renew(true)
	var want []string
	for i, r := range races {
		s.want(ender, on(i, r.ending.command), r.ending.proof)
		time.Sleep(10 * time.Millisecond) // some new values expire
		want = append(want, s.do(ender, on(i, r.read)))
	}
	renew(false)
	s.Net.Heal()
	succeed(s.t, s.AwaitSettled())
	for i, r := range races {
		if got := s.do(renewer, on(i, r.read)); got != want[i] {
			s.t.Errorf("%s beside %s (first: %v): %s answers %.20s, want %.20s", r.ending.command, r.renewal, r.renewsFirst, r.read, got, want[i])
		}
	}
}
