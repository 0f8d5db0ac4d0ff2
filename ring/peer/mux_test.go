package peer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSecondHandlerPanics(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a kind got two handlers")
		}
	}()
	new(Mux).Handle(func(*Request) {}, 1, 1)
}

func TestWorkIsCopiedBoundedAndAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refused, unknown int
		bodies, release, done := make(chan string, 4), make(chan struct{}), make(chan error, 1)
		serve := func(_ *Request, body []byte) { <-release; bodies <- string(body) }
		m := Mux{Unknown: func(*Request) { unknown++ }}
		m.Handle(m.Queue(1, 1, func(*Request) { refused++ },
			func(_ context.Context, req *Request, body []byte) { serve(req, body) }), 1)
		m.Handle(m.Go(serve), 2)
		for _, kind := range []uint8{1, 1, 2, 3} {
			body := []byte("a")
			m.Serve(&Request{Kind: kind, Body: body})
			body[0] = 'b'
		}
		if refused != 1 || unknown != 1 {
			t.Errorf("%d refused and %d unknown, want one of each", refused, unknown)
		}
		go func() { done <- m.Run(t.Context(), func(context.Context) error { synctest.Wait(); return nil }) }()
		time.Sleep(time.Second)
		if len(done) > 0 {
			t.Error("Run returned before the work had ended")
		}
		close(release)
		if err := <-done; err != nil || <-bodies != "a" || <-bodies != "a" {
			t.Errorf("a body was not copied, or Run failed: %v", err)
		}
	})
}
