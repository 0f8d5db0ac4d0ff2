package explain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// askTimeout bounds how long DEXPLAIN waits for the replicas' answers.
const askTimeout = time.Second

// Explainer answers DEXPLAIN and DPEEK for clients, and their requests from other nodes.
type Explainer struct {
	mesh    *mesh.Mesh
	replica *replica.Replica
	now     func() time.Time
	names   atomic.Value // actorNames
}

// New returns an Explainer.
func New(m *mesh.Mesh, r *replica.Replica, now func() time.Time) *Explainer {
	return &Explainer{mesh: m, replica: r, now: now}
}

// Serve answers another node's request. It may block on the disk.
func (e *Explainer) Serve(_ context.Context, req *peer.Request, body []byte) {
	reply, err := e.read(req.Kind, body)
	if err == nil {
		body, err = json.Marshal(reply)
	}
	switch {
	case errors.Is(err, errNotOneKey):
		req.Fail(peer.CodeMalformed, err.Error())
	case err != nil:
		req.Fail(peer.CodeFailed, err.Error())
	default:
		req.Reply(body)
	}
}

var errNotOneKey = errors.New("expected a request for one key")

// read returns what a request asks of the local replica.
func (e *Explainer) read(kind uint8, body []byte) (any, error) {
	if kind == peer.KindPeek {
		var q pageRequest
		if json.Unmarshal(body, &q) == nil && q.Key.Slot < ring.Slots && q.Cursor.Index >= 0 {
			return e.localPage(q)
		}
	} else if queries, stripped, err := wire.DecodeRead(body); err == nil && len(queries) == 1 {
		return e.localHolding(queries[0], !stripped)
	}
	return nil, errNotOneKey
}

// askReplicas returns what each node of a key's preference list holds, in the list's order.
func (e *Explainer) askReplicas(ctx context.Context, v *gossip.View, q wire.Query, withPreviews bool, limit time.Duration) []nodeCopy {
	p := v.Ring.Lookup(q.Key.Slot)
	names := slices.Concat(p.Owners, p.Pending, p.Fallbacks())
	ask := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == e.mesh.Self || !e.mesh.Up(v, name) })
	answers := e.mesh.Ask(ctx, ask, peer.KindStatus, wire.AppendRead(nil, []wire.Query{q}, !withPreviews), limit)
	copies := make([]nodeCopy, len(names))
	for i, name := range names {
		var h holding
		var err error
		if name == e.mesh.Self {
			h, err = e.localHolding(q, withPreviews)
		} else {
			err = json.Unmarshal(answers[name], &h) // also fails if there was no answer
		}
		copies[i].name = name
		if own, held, malformed := h.cells(); err == nil && malformed == nil {
			copies[i] = nodeCopy{holding: h, name: name, answered: true, own: own, held: held}
		}
	}
	return copies
}

// Explain returns a key's slot, its preference list, and what each replica holds of the key, or
// of one field of it.
func (e *Explainer) Explain(ctx context.Context, key wire.Key, field []byte) (any, error) {
	q := wire.Query{Key: key}
	if field != nil {
		q.Names = [][]byte{field}
	}
	v := e.mesh.View()
	if v.Ring == nil {
		return nil, ring.ErrLoading
	}
	p, replicas := v.Ring.Lookup(key.Slot), []any{}
	for _, n := range e.askReplicas(ctx, v, q, false, askTimeout) {
		reply := proto.Map{"name", n.name, "role", p.Role(n.name).String(), "state", e.mesh.State(v, n.name)}
		replicas = append(replicas, append(reply, e.describe(n)...))
	}
	return proto.Map{"slot", int(key.Slot), "partition", v.Ring.Partition(key.Slot), "replicas", replicas}, nil
}

// describe formats a node's copy for DEXPLAIN. If the node has not answered, every value is null.
func (e *Explainer) describe(n nodeCopy) proto.Map {
	if !n.answered {
		return proto.Map{"clocks", proto.NullArray{}, "digest", nil, "hints", nil, "hinted-clocks", proto.NullArray{}}
	}
	var digest any
	if n.own != nil {
		digest = fmt.Sprintf("%016x", n.own.Digest())
	}
	return proto.Map{
		"clocks", e.formatClocks(versionsOf(n.own)), "digest", digest,
		"hints", n.Hints, "hinted-clocks", e.formatClocks(hintedVersions(n.own, n.held)),
	}
}

// formatClocks prints the clocks of versions.
func (e *Explainer) formatClocks(versions []version.Version) (out []string) {
	for i := range versions {
		out = append(out, vclock.Format(versions[i].Clock(), e.ActorName))
	}
	return out
}

// actorNames maps the actor ids of data directories to member names, as of one history.
type actorNames struct {
	history *ring.History
	byID    map[uint64]string
}

// ActorName returns an actor in readable form, by the name of its node: "n1", "n1/2".
func (e *Explainer) ActorName(a vclock.Actor) string {
	h := e.mesh.View().History
	names, _ := e.names.Load().(actorNames)
	if names.history != h {
		names = actorNames{history: h, byID: map[uint64]string{}}
		for _, event := range h.Events() {
			if event.Kind == ring.Join {
				names.byID[event.Actor] = event.Name
			}
		}
		e.names.Store(names)
	}
	name, ok := names.byID[a.ID]
	if !ok {
		return a.String()
	}
	if a.Inc > 0 {
		name += "/" + strconv.FormatUint(uint64(a.Inc), 10)
	}
	return name
}
