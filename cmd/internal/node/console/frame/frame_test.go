package frame

import (
	"cmp"
	"context"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTextShowsEveryByte(t *testing.T) {
	t.Parallel()
	for raw, want := range map[string]string{
		`<b> "größe" 鍵`: `<b> "größe" 鍵`, "a\r\n\x00": `a\r\n\x00`, "\xff\xc3": `\xff\xc3`, `\xff`: `\\xff`, "a\u202eb": `a\u202eb`,
	} {
		if got := Text(raw); got != want {
			t.Errorf("Text(%q) = %s, want %s", raw, got, want)
		}
	}
}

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

func TestDecodeReply(t *testing.T) {
	t.Parallel()
	const data = "*6\r\n+OK\r\n:-1\r\n$3\r\na\r\n\r\n$-1\r\n*-1\r\n*1\r\n-ERR no\r\n"
	want := []any{"OK", int64(-1), "a\r\n", nil, nil, []any{ReplyError("ERR no")}}
	if got, rest, err := decodeReply([]byte(data)); err != nil || len(rest) > 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %q, %v", got, rest, err)
	}
	for end := range len(data) {
		if _, _, err := decodeReply([]byte(data[:end])); err == nil {
			t.Errorf("%q is accepted", data[:end])
		}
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
