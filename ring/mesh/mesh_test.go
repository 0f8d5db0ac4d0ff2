package mesh

import (
	"testing"
	"testing/synctest"
	"time"
)

// A node that starts waits for the others, but not for ever.
func TestPollUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, after := range []time.Duration{0, 40 * time.Millisecond, time.Minute} {
			began := time.Now()
			pollUntil(t.Context(), time.Second, func() bool { return time.Since(began) >= after })
			if took := time.Since(began); took != min(after, time.Second) {
				t.Errorf("they have met after %v, and it waited %v", after, took)
			}
		}
	})
}
