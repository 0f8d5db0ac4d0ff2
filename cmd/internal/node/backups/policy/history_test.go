package policy

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

var (
	names  = []string{"n1", "n2", "n3"}
	hourly = Schedule{interval: time.Hour}

	// anyTime is what a clock may say, right or wrong.
	anyTime = rapid.Custom(func(t *rapid.T) time.Time {
		unit := rapid.SampledFrom([]time.Duration{time.Second, time.Hour, 365 * day}).Draw(t, "unit")
		return noon.Add(unit * time.Duration(rapid.IntRange(-3, 3).Draw(t, "offset")))
	})

	anyHistory = rapid.Custom(func(t *rapid.T) (h History) {
		for range rapid.IntRange(0, 5).Draw(t, "attempts") {
			node, at := rapid.SampledFrom(names).Draw(t, "node"), anyTime.Draw(t, "at")
			if rapid.IntRange(0, 3).Draw(t, "result") == 0 {
				h = h.WithBackup(Backup{Node: node, Began: at, Ended: at})
			} else {
				h = h.WithFailure(Failure{Node: node, Began: at, Ended: at, Reason: rapid.StringMatching("[ab]").Draw(t, "reason")})
			}
		}
		return h
	})
)

func TestHistoriesConverge(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		a, b, c := anyHistory.Draw(t, "a"), anyHistory.Draw(t, "b"), anyHistory.Draw(t, "c")
		if !a.Merge(a).Equal(a) || !a.Merge(b).Equal(b.Merge(a)) || !a.Merge(b).Merge(c).Equal(a.Merge(b.Merge(c))) {
			t.Fatal("Merge is not idempotent, commutative and associative")
		}
	})
}

func TestBackupSupersedesWhatCameBeforeAtAnyTime(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		before, b := anyHistory.Draw(t, "before"), Backup{Node: "n1", Began: anyTime.Draw(t, "began")}
		if got := before.Merge(before.WithBackup(b)); got.Last != b || len(got.Failures) > 0 {
			t.Fatalf("%+v", got)
		}
	})
}

func TestAttemptCountsOnce(t *testing.T) {
	t.Parallel()
	lost := Failure{Node: "n1", Began: noon}
	if _, count := (History{}).WithFailure(lost).WithFailure(lost).LastFailure(); count != 1 {
		t.Errorf("%d failures", count)
	}
}

func TestWrongClockPutsOffNoBackup(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		learned := anyTime.Draw(t, "learned")
		if due := anyHistory.Draw(t, "history").Due(hourly, learned); due.IsZero() || due.Sub(learned) > time.Hour+maxSkew {
			t.Fatalf("due at %v", due)
		}
	})
}

// A member whose clock is a little behind learns of the backup of noon before its own noon.
func TestSkewRepeatsNoBackup(t *testing.T) {
	t.Parallel()
	s, _ := ParseSchedule("0 12 * * *")
	if due := (History{}).WithBackup(Backup{Began: noon}).Due(s, noon.Add(-3*time.Second)); !due.Equal(noon.Add(day)) {
		t.Errorf("due at %v", due)
	}
}

func TestRetriesBackOff(t *testing.T) {
	t.Parallel()
	var h History
	now := noon
	for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300} {
		h = h.WithFailure(Failure{Node: "n1", Began: now, Ended: now})
		due := h.Due(Schedule{}, now)
		if due.Sub(now) != seconds*time.Second {
			t.Fatalf("a retry after %v, want %d s", due.Sub(now), seconds)
		}
		if due := h.Due(Schedule{interval: time.Second}, now); due.Sub(now) != time.Second {
			t.Fatalf("the backoff of %v is longer than the interval", due.Sub(now))
		}
		now = due
	}
	if due := h.WithBackup(Backup{Began: now}).Due(Schedule{}, now); !due.IsZero() {
		t.Errorf("without a schedule or a failure, a backup is due at %v", due)
	}
}
