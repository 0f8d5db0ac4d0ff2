package local

import (
	"net"
	"sync"
	"testing"

	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/acl/login"
)

// Restarted nodes look new until they have compared their users, and then ask for a login.
func TestRestartWithUsersFoundsNothing(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	defer server.Wait()
	defer ln.Close()
	server.Go(func() {
		_ = redcon.Serve(ln, func(c redcon.Conn, cmd redcon.Command) {
			if string(cmd.Args[len(cmd.Args)-1]) == "INIT" {
				c.WriteError("NOAUTH Authentication required.")
			} else {
				c.WriteError(string(login.ErrLoading))
			}
		}, nil, nil)
	})
	n1 := config.Config{Name: "n1", Addr: ln.Addr().String()}
	w := watcher{configs: []config.Config{n1}, target: connect.Target{}.At(n1.Addr), nodes: &supervisor{children: []*child{{name: n1.Name}}}}
	if err := w.initIfNew(t.Context()); err != nil {
		t.Error(err)
	}
}
