package peer

import (
	"bytes"
	"net"
	"testing"
	"time"
)

// overTCP runs an echoing node b, and a node a that knows it, on loopback.
func overTCP(t testing.TB, with func(a, b *Options)) (a *Peers) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ao, bo := Options{Self: Identity{Name: "a"}}, Options{Self: Identity{Name: "b"}, Listener: ln}
	if with != nil {
		with(&ao, &bo)
	}
	startPeers(t, bo, func(r *Request) { r.Reply(r.Body) })
	a = startPeers(t, ao, nil)
	a.SetPeers(map[string]string{"b": ln.Addr().String()})
	return a
}

// waitTimeout is how long a test in real time waits for what must happen: long
// enough for a machine that is busy with other things.
const waitTimeout = time.Minute

// eventually waits until cond holds and reports whether it did.
func eventually(cond func() bool) bool {
	for end := time.Now().Add(waitTimeout); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func waitUp(t testing.TB, p *Peers, name string) {
	t.Helper()
	if !eventually(func() bool { return p.Up(name) }) {
		t.Fatalf("not connected: %+v", p.Stats())
	}
}

// A small call allocates nothing, except for an occasional batch of requests.
func TestCallsHardlyAllocate(t *testing.T) {
	a := overTCP(t, nil)
	waitUp(t, a, "b")
	got := make(chan error, 1)
	done := func(r Reply) { got <- r.Err }
	body := make([]byte, 100)
	allocs := testing.AllocsPerRun(2000, func() {
		a.Call("b", Foreground, 1, body, time.Now().Add(waitTimeout), done)
		if err := <-got; err != nil {
			t.Error(err)
		}
	})
	if allocs > 0 { // of both ends, rounded down
		t.Errorf("%v allocations a call", allocs)
	}
	if !eventually(func() bool { return !a.sweeping.Load() }) {
		t.Fatal("the sweeper ticks although nothing is in flight")
	}
}

// A reply that the caller keeps is not overwritten by later replies until the caller recycles
// its page.
func TestKeptReplyIsNotOverwritten(t *testing.T) {
	a := overTCP(t, nil)
	waitUp(t, a, "b")
	type answer struct {
		body []byte
		page *Page
	}
	var kept [][]byte
	sizes := []int{10, 2 * readBuffer, pageSize * 3 / 4, 100, 2*pageSize + 1, pageSize - maxOverhead, 1000}
	for i, size := range append(sizes, append(sizes, sizes...)...) {
		done := make(chan answer, 1)
		a.Call("b", Foreground, 1, bytes.Repeat([]byte{byte(i)}, size), time.Now().Add(waitTimeout), func(r Reply) {
			if r.Err != nil {
				t.Error(r.Err)
			}
			body, page := r.Keep()
			done <- answer{body, page}
		})
		got := <-done
		if i%2 == 0 {
			got.page.Recycle()
			got.body = nil
		}
		kept = append(kept, got.body)
	}
	for i, b := range kept {
		if i%2 == 0 {
			continue
		}
		if want := sizes[i%len(sizes)]; len(b) != want || bytes.Count(b, []byte{byte(i)}) != want {
			t.Errorf("reply %d has changed", i)
		}
	}
}
