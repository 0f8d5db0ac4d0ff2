package peer

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Large writes are queued without a copy, and arrive in order with the frames around them.
func TestLargeWritesShareTheirBody(t *testing.T) { // not parallel: it counts the process's allocations
	synctest.Test(t, func(t *testing.T) {
		var got, want []string
		describe := func(body []byte) string { return fmt.Sprint(len(body), xxhash.Sum64(body)) }
		a, _ := newNetwork().pair(t, nil, func(r *Request) {
			got = append(got, describe(r.Body))
			r.Reply(nil)
		})
		large := bytes.Repeat([]byte("0123456789"), pageSize/9)
		bodies := [][]byte{large[:1], large, large[1:], large[:2], large[2:], large[:3]}
		done := make(chan error, len(bodies))

		l := a.link("b", Foreground)
		l.output.Lock() // so that the receiver allocates nothing yet
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, body := range bodies {
			a.Call("b", Foreground, KindApply, body, time.Time{}, func(r Reply) { done <- r.Err })
		}
		runtime.ReadMemStats(&after)
		l.output.Unlock()
		if n := after.TotalAlloc - before.TotalAlloc; n > pageSize/2 {
			t.Errorf("the calls have allocated %d bytes", n)
		}

		for _, body := range bodies {
			if want = append(want, describe(body)); <-done != nil {
				t.Fatal("a call has failed")
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		synctest.Wait()
		if n := dialledStats(t, a, "b", Foreground).QueuedBytes; n != 0 {
			t.Errorf("%d bytes are still queued", n)
		}
	})
}
