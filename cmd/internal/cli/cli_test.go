package cli

import (
	"errors"
	"strings"
	"testing"
)

// Environment variables with our prefix that match no flag are refused, except those that other
// programs set for a service of this name.
func TestUnknownVariables(t *testing.T) {
	known := []string{"DYNARING_N", "DYNARING_DATA_DIR"}
	fine := []string{"PATH=/bin", "DYNARING_N=3", "DYNARING_DATA_DIR=d", "DYNARING=x", "DYNARING_TEST_CLIENTS=required",
		"DYNARING_SERVICE_HOST=10.0.0.1", "DYNARING_SERVICE_PORT_REDIS=6379", "DYNARING_PORT=tcp://10.0.0.1:6379",
		"DYNARING_PORT_6379_TCP_ADDR=10.0.0.1", "DYNARING_0_PORT_6379_TCP=tcp://10.0.0.1:6379"}
	if err := unknownVariables(fine, known); err != nil {
		t.Error(err)
	}
	for _, line := range []string{"DYNARING_DATADIR=d", "DYNARING_n=3", "DYNARING_IMPORT=x", "DYNARING_"} {
		name, _, _ := strings.Cut(line, "=")
		if err := unknownVariables(append(fine, line), known); err == nil || !strings.Contains(err.Error(), name+",") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

// An error of a node is printed with the flag that helps.
func TestExplainNamesTheFlagThatHelps(t *testing.T) {
	for said, want := range map[string]string{
		"n1:7001: NOAUTH Authentication required.":                                            "n1:7001: a password is needed: give it as DYNARING_PASS, or with --pass",
		"127.0.0.1:6379: dial tcp 127.0.0.1:6379: connect: connection refused":                "nobody answers at 127.0.0.1:6379, which is asked unless -a HOST:PORT names another node",
		"127.0.0.1:6379: ERR unknown command 'DCLUSTER', with args beginning with: 'STATUS' ": "127.0.0.1:6379: this is not a dynaring node: name one with -a HOST:PORT",
		"127.0.0.1:8001: EOF": "127.0.0.1:8001: no answer to a client: is this the port of a node's --addr?",
		"127.0.0.1:7001: dial tcp 127.0.0.1:7001: connect: connection refused": "127.0.0.1:7001: connection refused: no node runs there; ask another one with -a HOST:PORT",
		"h:7001: read tcp 10.0.0.1:50000->10.0.0.2:7001: i/o timeout":          "h:7001: no answer (i/o timeout): the node may be frozen, its machine down, or the network cut; ask another one with -a HOST:PORT",
		"h:7001: dial tcp 10.0.0.2:7001: connect: no route to host":            "h:7001: no answer (no route to host): the node may be frozen, its machine down, or the network cut; ask another one with -a HOST:PORT",
	} {
		if got := Explain(errors.New(said)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
