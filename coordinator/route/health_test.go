package route

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// A node is avoided for degradedFor after each failure, and failures that follow each other are one outage.
func TestStoreFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s storeFailures
		for i, after := range []time.Duration{0, 0, outageEndsAfter / 2, outageEndsAfter / 2, outageEndsAfter} {
			time.Sleep(after)
			if isFirst := s.add("n1", false); isFirst != (i == 0 || after == outageEndsAfter) {
				t.Errorf("failure %d begins an outage: %v", i, isFirst)
			}
			if time.Sleep(degradedFor - 1); !s.isRecent("n1", degradedFor) || s.isRecent("n2", degradedFor) {
				t.Errorf("after failure %d, the wrong node is avoided", i)
			}
			if time.Sleep(time.Nanosecond); s.isRecent("n1", degradedFor) {
				t.Errorf("failure %d is not forgotten", i)
			}
		}
	})
}

// Which failures show that a node cannot store.
func TestCannotStore(t *testing.T) {
	code := func(c peer.Code) error { return &peer.RemoteError{Code: c} }
	for _, c := range []struct {
		err  error
		want bool
	}{
		{peer.ErrTimeout, false}, // it may be busy
		{peer.ErrLost, false},
		{code(peer.CodeFailed), true},
		{code(peer.CodeRefused), true},
		{code(peer.CodeOverloaded), false},
		{code(peer.CodeStale), false},
		{code(peer.CodeHintsFull), false},
		{code(peer.CodeClosed), false},
		{code(peer.CodeLoading), false},
	} {
		if got := refusesToStore(c.err); got != c.want {
			t.Errorf("%v: %v", c.err, got)
		}
	}
}
