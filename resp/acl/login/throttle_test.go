package login

import (
	"fmt"
	"hash/maphash"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var start = time.Unix(1_700_000_000, 0)

// tryPassword judges a login of the user ann, whose password is "right".
func tryPassword(th *throttle, addr, password string, now time.Time) (time.Duration, bool) {
	user := []byte("ann")
	return th.judge(sourceOf(addr, user), th.fingerprint(user, []byte(password)), password == "right", now)
}

// However guesses are timed, and on however many connections, only so many get a verdict. Meanwhile
// the right password from another address never waits.
func TestGuessesAreRateLimited(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		th, now, verdicts := &throttle{seed: maphash.MakeSeed()}, start, 0
		for i, pause := range rapid.SliceOfN(rapid.IntRange(0, 150), 0, 200).Draw(t, "pauses in ms") {
			now = now.Add(time.Duration(pause) * time.Millisecond)
			for port := range 3 {
				delay, full := tryPassword(th, fmt.Sprint("192.0.2.1:", port), fmt.Sprint(i, port), now)
				if delay > maxDelay {
					t.Fatalf("a reply waits for %v", delay)
				}
				if !full {
					verdicts++
				}
			}
			if delay, full := tryPassword(th, "192.0.2.2:1", "right", now); delay != 0 || full {
				t.Fatalf("another address waits for %v", delay)
			}
		}
		if most := quickFailures + int((now.Sub(start)+maxDelay)/failureInterval); verdicts > most {
			t.Fatalf("%d verdicts in %v, want at most %d", verdicts, now.Sub(start), most)
		}
	})
}

func TestFullBucketHidesTheRightPassword(t *testing.T) {
	t.Parallel()
	th := &throttle{seed: maphash.MakeSeed()}
	for i := range 100 {
		tryPassword(th, fmt.Sprintf("[2001:db8::%x]:1", i), fmt.Sprint(i), start)
	}
	if delay, full := tryPassword(th, "[2001:db8::ffff]:1", "right", start); !full || delay != maxDelay {
		t.Errorf("from the guesser's network: delay %v, full %v", delay, full)
	}
	if _, full := th.judge(sourceOf("[2001:db8::1]:1", []byte("bob")), 0, true, start); full {
		t.Error("another user at the guesser's address is refused")
	}
	if delay, full := tryPassword(th, "[2001:db8::ffff]:1", "right", start.Add(failureInterval)); full || delay != 0 {
		t.Errorf("after the guessing: delay %v, full %v", delay, full)
	}
}

func TestClientThatWaitsIsSlowedButBlocksNobody(t *testing.T) {
	t.Parallel()
	th, now := &throttle{seed: maphash.MakeSeed()}, start
	for i := range 100 {
		delay, _ := tryPassword(th, "192.0.2.1:1", fmt.Sprint(i), now)
		if (delay == 0) != (i < quickFailures) || delay > failureInterval {
			t.Fatalf("failure %d waits for %v", i+1, delay)
		}
		if delay, full := tryPassword(th, "192.0.2.1:2", "right", now); delay != 0 || full {
			t.Fatalf("its neighbour waits for %v", delay)
		}
		now = now.Add(delay)
	}
}

func TestMisconfiguredClientsBlockNobody(t *testing.T) {
	t.Parallel()
	th := &throttle{seed: maphash.MakeSeed()}
	var last time.Duration
	for i := range 10_000 {
		last, _ = tryPassword(th, "192.0.2.1:1", fmt.Sprint("old", i%3), start)
	}
	if last != maxRepeatDelay {
		t.Errorf("a repeated failure waits for %v", last)
	}
	if delay, full := tryPassword(th, "192.0.2.1:2", "right", start); delay != 0 || full {
		t.Errorf("their neighbour waits for %v", delay)
	}
}

func TestThrottleIsBoundedAndKeepsActiveSources(t *testing.T) {
	t.Parallel()
	th := &throttle{seed: maphash.MakeSeed()}
	for i := range 3 * maxBuckets {
		tryPassword(th, fmt.Sprintf("10.%d.%d.%d:1", i>>16, i>>8&255, i&255), "wrong", start)
		if i%100 == 0 {
			if _, full := tryPassword(th, "192.0.2.1:1", fmt.Sprint(i), start); !full && i > 10_000 {
				t.Fatalf("the guesser was forgotten after %d other addresses", i)
			}
		}
	}
	if n := len(th.mu.young) + len(th.mu.old); n > maxBuckets {
		t.Errorf("%d buckets", n)
	}
}
