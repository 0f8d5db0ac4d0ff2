package blackbox

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// Neither a command beyond the limits nor a short pipeline on large values takes a node beyond the memory
// that the manual plans.
func TestMemoryStaysAsPlanned(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const plannedMiB, maxCommand = 64*7/4 + 144, 512 << 20
	const size, keys, mostFiles = 1 << 20, 200, 1000
	s := startCluster(t, 1, "--cache", "64MiB", "--timeout", "4s").n(1)
	conn, err := net.Dial("tcp", s.addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	exchange := func(request net.Buffers, commands int, want string) {
		t.Helper()
		if _, err := request.WriteTo(conn); err != nil {
			t.Fatal(err)
		}
		for range commands {
			if got, err := replies.ReadString('\n'); !strings.HasPrefix(got, want) {
				t.Fatalf("got %q (%v), want %q", got, err, want)
			}
		}
		s.wantBounded(mostFiles, plannedMiB)
	}

	members := slices.Repeat(net.Buffers{fmt.Appendf(nil, "$%d\r\n%s\r\n", size, make([]byte, size))}, maxCommand/size+1)
	header := fmt.Appendf(nil, "*%d\r\n$4\r\nSADD\r\n$1\r\nk\r\n", 2+len(members))
	exchange(append(net.Buffers{header}, members...), 1, "-ERR command is larger than the limit")

	var pipeline []byte
	for i := range keys {
		pipeline = fmt.Appendf(pipeline, "SETRANGE k%d %d x\r\n", i, size-1)
	}
	exchange(net.Buffers{pipeline}, keys, fmt.Sprint(":", size))
}
