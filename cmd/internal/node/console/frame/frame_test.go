package frame

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestDuration(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		0: "0 µs", 1240 * time.Microsecond: "1.2 ms", 20 * time.Second: "20 s", time.Minute: "1 min", 72 * time.Hour: "3 days", -1: unknown,
	} {
		if got := Duration(d); got != want {
			t.Errorf("Duration(%v) = %s, want %s", d, got, want)
		}
	}
}

func TestAReplyMayHaveALongLine(t *testing.T) {
	t.Parallel()
	text := "ERR " + strings.Repeat("x", 1<<16)
	if got, err := decodeReply([]byte("-" + text + "\r\n")); got != nil || err != ReplyError(text) {
		t.Errorf("got %v, %.40v", got, err)
	}
}

func TestManyRequestsShareOneLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s Shared[int]
		var failure error
		loads := 0
		get := func(ctx context.Context, want int, wantErr error) {
			got, err := s.Get(&Request{Context: ctx}, time.Minute, func(r *Request) (int, error) {
				loads++
				time.Sleep(time.Second)
				return loads, cmp.Or(r.Context.Err(), failure)
			})
			if got != want || err != wantErr {
				t.Errorf("got load %d and %v, want load %d and %v", got, err, want, wantErr)
			}
		}
		gone, leave := context.WithCancel(t.Context())
		leave()
		getTogether := func(want int) {
			var requests sync.WaitGroup
			requests.Go(func() { get(gone, want, failure) }) // its load goes on without its user
			synctest.Wait()
			get(gone, 0, context.Canceled) // but nobody waits for the load of another
			for range 20 {
				requests.Go(func() { get(t.Context(), want, failure) })
			}
			requests.Wait()
		}
		failure = ReplyError("ERR no")
		getTogether(1)
		failure = nil
		getTogether(2)
		get(t.Context(), 2, nil)
		time.Sleep(time.Minute)
		get(t.Context(), 3, nil)
	})
}

func TestLoadsOfAbsentUsersAreDropped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s Shared[string]
		for _, user := range []string{"ada", "bob", "eve"} {
			r := &Request{Context: t.Context(), Rights: Rights{User: user}}
			if got, _ := s.Get(r, 2*time.Second, func(r *Request) (string, error) { return r.Rights.User, nil }); got != user {
				t.Errorf("%s gets the data of %s", user, got)
			}
			time.Sleep(time.Second)
		}
		if len(s.latest) != 2 {
			t.Errorf("the cache has %d loads, of which 2 were fresh", len(s.latest))
		}
	})
}
