package admin

import (
	"path/filepath"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
)

// DEBUG is only for clients on the same machine.
func TestDebugFromElsewhere(t *testing.T) {
	a, _ := logged(t, Options{})
	for addr, want := range map[string]any{
		"192.0.2.1:5000": errDebug, "127.0.0.1:5000": proto.OK, "[::1]:5000": proto.OK, filepath.Join("/", "socket"): proto.OK,
	} {
		c := &dispatch.Caller{Context: t.Context(), Session: &session.Session{Client: &session.Client{Addr: addr}}}
		if got := a.debug(c, [][]byte{[]byte("DEBUG"), []byte("SLEEP"), []byte("0")}); got != want {
			t.Errorf("from %s: %v", addr, got)
		}
	}
}
