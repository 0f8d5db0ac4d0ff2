package nodetest

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/fidelity"
)

// DialTo connects to one of a node's ports.
func DialTo(ln net.Listener) fidelity.Dial {
	return func() (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) }
}

// SendInline returns the reply to an inline command. Unlike fidelity.Talk, it does not flush the keys.
func SendInline(t *testing.T, dial fidelity.Dial, line string) string {
	t.Helper()
	c, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "%s\r\n", line)
	reply, err := fidelity.ReadReply(bufio.NewReader(c))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(reply))
}
