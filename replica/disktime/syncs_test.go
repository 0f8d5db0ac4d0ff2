package disktime

import (
	"testing"
	"time"
)

// A sync that takes much longer than the ones before means that the disk hangs. On a disk that
// has been slow for a while it does not.
func TestHangs(t *testing.T) {
	at := time.Now().Add(-time.Hour)
	var s Syncs
	for i, c := range []struct {
		took time.Duration
		hung bool
	}{
		{20 * time.Millisecond, false},
		{1500 * time.Millisecond, true},
		{500 * time.Millisecond, true}, // the one before does not make it normal
		{300 * time.Millisecond, false},
		{500 * time.Millisecond, false},
		{550 * time.Millisecond, false},
		{700 * time.Millisecond, true}, // longer than any disk may take
	} {
		at = at.Add(2 * time.Second)
		if hung := c.took > s.threshold(); hung != c.hung {
			t.Errorf("sync %d, %v: hung %v", i, c.took, hung)
		}
		s.Add(c.took, at)
	}
	at = at.Add(syncPeriod)
	s.Add(time.Millisecond, at)
	at = at.Add(syncPeriod)
	s.Add(time.Millisecond, at)
	if s.threshold() != hangsAfter {
		t.Error("the slow syncs are not forgotten")
	}
}
