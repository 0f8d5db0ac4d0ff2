package sites

import (
	"fmt"
	"testing"
	"time"
)

// After the first survey, each asks a fixed number of members, has the answers of all, and knows how old they are.
func TestMembersTakeTurnsInSurveys(t *testing.T) {
	t.Parallel()
	const turns = 12
	var members []string
	for i := range turns * maxRenewals {
		members = append(members, fmt.Sprint("n", i))
	}
	last := new(survey)
	for i := range 3 * turns {
		s := newSurvey(last.began.Add(surveyEvery))
		ask := s.keepAnswers(last, members)
		for _, name := range ask {
			s.backlogs[name] = map[string]Backlog{}
		}
		wantAge := surveyAge + time.Duration(min(i, turns-1))*surveyEvery
		if i > 0 && len(ask) != maxRenewals || len(s.backlogs) != len(members) || s.maxAge() != wantAge {
			t.Fatalf("survey %d asks %d members, and has %d answers, up to %v old", i, len(ask), len(s.backlogs), s.maxAge())
		}
		last = s
	}
}
