package local

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/acl/login"
)

// Restarted nodes answer LOADING for a moment, as new ones do, and then ask for a login.
func TestRestartWithUsersFoundsNothing(t *testing.T) {
	t.Parallel()
	for _, loading := range []string{string(login.ErrLoading), "LOADING " + node.WaitingText} {
		if err := watchRestart(t, loading).initIfNew(t.Context()); err != nil {
			t.Errorf("after %q: %v", loading, err)
		}
		if err := watchRestart(t, loading).addNewSites(t.Context()); err != nil {
			t.Errorf("after %q: %v", loading, err)
		}
	}
}

// watchRestart returns the watcher of two sites, whose nodes answer the first requests for their status with loading.
func watchRestart(t *testing.T, loading string) *watcher {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	t.Cleanup(func() {
		ln.Close()
		server.Wait()
	})
	var asked atomic.Int32
	server.Go(func() {
		_ = redcon.Serve(ln, func(c redcon.Conn, cmd redcon.Command) {
			if !bytes.Contains(cmd.Raw, []byte("DCLUSTER")) || bytes.Contains(cmd.Raw, []byte("STATUS")) && asked.Add(1) <= 4 {
				c.WriteError(loading)
			} else {
				c.WriteError("NOAUTH Authentication required.")
			}
		}, nil, nil)
	})
	addr := ln.Addr().String()
	return &watcher{
		configs: []config.Config{{Name: "n1", Site: "east", Addr: addr}, {Name: "n2", Site: "west", Addr: addr}},
		target:  connect.Target{}.At(addr), nodes: &supervisor{children: []*child{{name: "n1"}, {name: "n2"}}},
	}
}
