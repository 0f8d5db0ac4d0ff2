package resp

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"testing"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// nothing is a backend that answers at once, so that benchmarks measure only this package.
type nothing struct {
	*fakeNode
	cell *version.Cell
}

func (n *nothing) Coalescer() coordinator.BatchRunner { return n }

func (n *nothing) IsOrdered(uint16, command.Class, route.Quorum) bool { return false }

func (n *nothing) MayAnnounce(route.Quorum) bool { return false }

func (n *nothing) Route(uint16, command.Class) (string, error) { return "", nil }

func (n *nothing) Read(_ context.Context, _ quorum.Request, ops []quorum.Read) {
	for i := range ops {
		ops[i].Cell = n.cell
	}
}

func (n *nothing) Write(_ context.Context, _ quorum.Request, ops []quorum.Write) {
	for i := range ops {
		ops[i].Err = ops[i].Update.Operation.(*command.Call).Write(noCellAccess{})
	}
}

// noCellAccess stores nothing, and every increment is the first.
type noCellAccess struct{ command.CellAccess }

func (noCellAccess) Now() int64                  { return 1 }
func (noCellAccess) Cell() *version.Cell         { return nil }
func (noCellAccess) Number() int64               { return 1 }
func (noCellAccess) Change(replica.Change) error { return nil }

func newNothing(b *testing.B) *Server {
	fake := newFake(b, 1, Options{}).nodes[0]
	cell, _, _, err := (*version.Cell)(nil).Put(
		version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}, version.Write{Value: []byte("0123456789abcdef")})
	if err != nil {
		b.Fatal(err)
	}
	s, err := New(Options{Backend: &nothing{fake, cell}, Cluster: fake, Feed: fakeFeed{fake.fakeCluster}, Settings: with(func(*dispatch.Settings) {})})
	if err != nil {
		b.Fatal(err)
	}
	return s
}

// pipeline returns the bytes of 16 commands, as a client sends them.
func pipeline(format string) []byte {
	var in []byte
	for i := range 16 {
		args := words(fmt.Sprintf(format, i))
		in = fmt.Appendf(in, "*%d\r\n", len(args))
		for _, a := range args {
			in = fmt.Appendf(in, "$%d\r\n%s\r\n", len(a), a)
		}
	}
	return in
}

var benchmarks = []struct{ name, format, reply string }{
	{"GET", "GET key:%012d", "$16\r\n0123456789abcdef\r\n"},
	{"SET", "SET key:%012d 0123456789abcdef", "+OK\r\n"},
	{"INCR", "INCR key:%012d", ":1\r\n"},
}

// BenchmarkBatch measures the way from a client's bytes to the bytes of the replies, without
// a socket. An op is 16 commands.
func BenchmarkBatch(b *testing.B) {
	for _, bench := range benchmarks {
		b.Run(bench.name, func(b *testing.B) {
			s, in := newNothing(b), pipeline(bench.format)
			f, ss := proto.NewFramer(s.Settings().MaxValue), s.newSession("", "")
			b.ReportAllocs()
			for b.Loop() {
				f.Wrote(copy(f.Space(), in))
				reqs, err := f.Next(maxBatch, false)
				if len(reqs) != 16 || err != nil {
					b.Fatal(len(reqs), err)
				}
				batch := s.getBatch(context.Background(), ss)
				batch.run(reqs)
				if len(batch.buf) != 16*len(bench.reply) {
					b.Fatalf("%q", batch.buf)
				}
				s.putBatch(batch)
			}
		})
	}
}

// BenchmarkServer measures the whole server with one client on a socket. An op is 16 commands.
func BenchmarkServer(b *testing.B) {
	for _, bench := range benchmarks {
		b.Run(bench.name, func(b *testing.B) {
			ln, err := net.Listen("unix", filepath.Join(testenv.SocketDir(b), "s"))
			if err != nil {
				b.Fatal(err)
			}
			ctx, stop := context.WithCancel(context.Background())
			ended := make(chan error, 1)
			s := newNothing(b)
			go func() { ended <- s.Serve(ctx, ln, topology.PlainView) }()
			c, err := net.Dial("unix", ln.Addr().String())
			if err != nil {
				b.Fatal(err)
			}
			in, out := pipeline(bench.format), make([]byte, 16*len(bench.reply))
			r := bufio.NewReader(c)
			b.ReportAllocs()
			for b.Loop() {
				c.Write(in)
				if _, err := io.ReadFull(r, out); err != nil {
					b.Fatal(err)
				}
			}
			c.Close()
			stop()
			<-ended
		})
	}
}
