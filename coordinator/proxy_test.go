package coordinator

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// A node passes on only reads and cells, to nodes that it reaches, and nothing that has become too old.
func TestPassOnRefuses(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		n := r.nodes["n1"]
		ask := func(to string, kind uint8, age time.Duration) peer.Code {
			answered := make(chan peer.Reply, 1)
			asker := capture{link{r, "n2"}, func(body []byte) {
				n.ServeProxy(body, version.TimestampAt(time.Now().Add(-age).UnixMilli()), answer(func(rep peer.Reply) { answered <- rep }))
			}}
			c := &Coordinator{peers: asker}
			c.CallProxied("n1", to, kind, wire.AppendApply(nil, nil), time.Now().Add(time.Second), nil)
			return CodeOf((<-answered).Err)
		}
		r.setDown("n3", false)
		for _, test := range []struct {
			to   string
			kind uint8
			age  time.Duration
			want peer.Code
		}{
			{"n3", wire.KindApply, 0, 0},
			{"n3", wire.KindApply, 900 * time.Millisecond, 0},
			{"n3", wire.KindApply, time.Second, wire.CodeNoAnswer},
			{"n3", wire.KindExec, 0, wire.CodeMalformed},
			{"n1", wire.KindApply, 0, wire.CodeNoAnswer},
		} {
			if got := ask(test.to, test.kind, test.age); got != test.want {
				t.Errorf("%+v: %d", test, got)
			}
		}
		n.through.Store(maxThrough)
		if got := ask("n3", wire.KindApply, 0); got != wire.CodeNoAnswer {
			t.Errorf("one too many: %d", got)
		}
		n.through.Store(0)
		r.setDown("n3", true)
		if got := ask("n3", wire.KindApply, 0); got != wire.CodeNoAnswer {
			t.Errorf("out of reach: %d", got)
		}
	})
}

// capture is a link that only shows what is sent.
type capture struct {
	link
	see func(body []byte)
}

func (c capture) Call(_ string, _ peer.Class, _ uint8, body []byte, _ time.Time, _ func(peer.Reply)) {
	c.see(body)
}

func FuzzPassOn(f *testing.F) {
	f.Add([]byte("\x02n2\x01\x05"))
	f.Fuzz(func(t *testing.T, body []byte) {
		if r, ok := decodeThrough(body); ok && (r.left < 0 || len(r.body) > len(body)) {
			t.Errorf("%+v", r)
		}
	})
}
