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

	"github.com/dynaring/dynaring/cmd/internal/node/mesh"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// askTimeout bounds how long DEXPLAIN waits for the replicas' answers.
	askTimeout = time.Second
	// maxQueued bounds the queue of requests from other nodes.
	maxQueued = 64
)

// Explainer answers DEXPLAIN for clients, and its requests from other nodes.
type Explainer struct {
	mesh    *mesh.Mesh
	replica *replica.Replica
	jobs    chan job
	names   atomic.Value // actorNames
}

// New returns an Explainer. Requests of other nodes are answered while Run runs.
func New(m *mesh.Mesh, r *replica.Replica) *Explainer {
	return &Explainer{mesh: m, replica: r, jobs: make(chan job, maxQueued)}
}

// holding is a node's reply about its copies of a key, or of one field. Own encodes its own
// cell, and Held that cell merged with the node's hints, both without values. Hints is the
// number of owners for which it keeps hints.
type holding struct {
	Own, Held []byte
	Hints     int
}

// localHolding returns what this node's replica holds of a key, or of the field that part names.
func (e *Explainer) localHolding(key wire.Key, part version.Projection) (holding, error) {
	own, err := e.replica.GetProjection(key, part)
	if err != nil {
		return holding{}, err
	}
	held, err := e.replica.GetWithHints(key)
	if err != nil {
		return holding{}, err
	}
	if len(part.Names) > 0 {
		own, held = own.FieldVersions(part.Names[0]), held.FieldVersions(part.Names[0])
	}
	return holding{Own: own.Stripped().Bytes(), Held: held.Stripped().Bytes(), Hints: e.replica.PendingHints(key)}, nil
}

// job is a queued request of another node.
type job struct {
	req *peer.Request
	ask wire.Query
}

// Serve queues another node's request for Run. It runs on the connection's reader, which must
// not wait for the disk.
func (e *Explainer) Serve(req *peer.Request) {
	asks, _, err := wire.DecodeRead(slices.Clone(req.Body))
	if err != nil || len(asks) != 1 {
		req.Fail(wire.CodeMalformed, "expected a request for one key")
		return
	}
	select {
	case e.jobs <- job{req, asks[0]}:
	default:
		req.Fail(wire.CodeOverloaded, "too many DEXPLAIN requests are queued")
	}
}

// Run answers the queued requests until ctx ends.
func (e *Explainer) Run(ctx context.Context) error {
	for {
		select {
		case j := <-e.jobs:
			e.answer(j)
		case <-ctx.Done():
			return nil
		}
	}
}

func (e *Explainer) answer(j job) {
	h, err := e.localHolding(j.ask.Key, version.Projection{Names: j.ask.Names})
	if err != nil {
		j.req.Fail(wire.CodeFailed, err.Error())
		return
	}
	b, err := json.Marshal(h)
	if err != nil {
		j.req.Fail(wire.CodeFailed, err.Error())
		return
	}
	j.req.Reply(b)
}

// Explain returns a key's slot, its preference list, and what each replica holds of the key, or
// of one field of it.
func (e *Explainer) Explain(ctx context.Context, key wire.Key, field []byte) (any, error) {
	var part version.Projection
	if field != nil {
		part.Names = [][]byte{field}
	}
	v := e.mesh.View()
	if v.Ring == nil {
		return nil, route.ErrLoading
	}
	p := v.Ring.Lookup(key.Slot)
	names := slices.Concat(p.Owners, p.Pending, p.Fallbacks())
	ask := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == e.mesh.Self || !e.mesh.Up(v, name) })
	answers := e.mesh.Ask(ctx, ask, wire.KindStatus, wire.AppendRead(nil, []wire.Query{{Key: key, Names: part.Names}}, true), askTimeout)
	replicas := []any{}
	for _, name := range names {
		var h holding
		var err error
		if name == e.mesh.Self {
			h, err = e.localHolding(key, part)
		} else {
			err = json.Unmarshal(answers[name], &h) // also fails if there was no answer
		}
		reply := proto.Map{"name", name, "role", p.Role(name).String(), "state", e.mesh.State(v, name)}
		replicas = append(replicas, append(reply, e.describe(h, err)...))
	}
	return proto.Map{"slot", int(key.Slot), "partition", v.Ring.Partition(key.Slot), "replicas", replicas}, nil
}

// describe formats a holding for DEXPLAIN. With an error, every value is null.
func (e *Explainer) describe(h holding, err error) proto.Map {
	own, ownErr := version.DecodeCell(h.Own)
	held, heldErr := version.DecodeCell(h.Held)
	if errors.Join(err, ownErr, heldErr) != nil {
		return proto.Map{"clocks", proto.NullArray{}, "digest", nil, "hints", nil, "hinted-clocks", proto.NullArray{}}
	}
	var clocks, hinted []string // of the node's own versions; of versions that it has only in hints
	var digest any
	if own != nil {
		clocks, digest = e.formatClocks(own.Versions), fmt.Sprintf("%016x", own.Digest())
	}
	if held != nil {
		hinted = e.formatClocks(slices.DeleteFunc(slices.Clone(held.Versions), func(v version.Version) bool {
			return own != nil && slices.ContainsFunc(own.Versions, func(o version.Version) bool { return o.Dot == v.Dot })
		}))
	}
	return proto.Map{"clocks", clocks, "digest", digest, "hints", h.Hints, "hinted-clocks", hinted}
}

// formatClocks prints the clocks of versions.
func (e *Explainer) formatClocks(versions []version.Version) (out []string) {
	for i := range versions {
		out = append(out, version.FormatClock(versions[i].Clock(), e.ActorName))
	}
	return out
}

// actorNames maps the actor ids of data directories to member names, as of one history.
type actorNames struct {
	history *ring.History
	byID    map[uint64]string
}

// ActorName returns an actor in readable form, by the name of its node: "n1", "n1/2".
func (e *Explainer) ActorName(a version.Actor) string {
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
