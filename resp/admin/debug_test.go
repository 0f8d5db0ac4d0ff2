package admin

import (
	"path/filepath"
	"testing"

	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/proto"
)

// DEBUG is only for clients on the same machine.
func TestDebugFromElsewhere(t *testing.T) {
	for addr, want := range map[string]any{
		"192.0.2.1:5000": errDebug, "127.0.0.1:5000": proto.OK, "[::1]:5000": proto.OK, filepath.Join("/", "socket"): proto.OK,
	} {
		c := &resp.Caller{Context: t.Context(), Addr: addr}
		if got := new(Admin).debug(c, [][]byte{[]byte("DEBUG"), []byte("SLEEP"), []byte("0")}); got != want {
			t.Errorf("from %s: %v", addr, got)
		}
	}
}
