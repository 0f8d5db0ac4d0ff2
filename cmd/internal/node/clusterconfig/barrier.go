package clusterconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// barrierTimeout is for how long members that answer are asked again, and silenceTimeout the same for the others.
	barrierTimeout = 10 * time.Second
	silenceTimeout = 2 * time.Second
	barrierPoll    = 50 * time.Millisecond
	// drainTimeout is how long a member waits for its writes, and stepTimeout how long it may take to answer.
	drainTimeout = wire.MaxBusy + time.Second
	stepTimeout  = drainTimeout + time.Second
	// maxObstacles bounds the members that an error describes.
	maxObstacles = 3
)

// Barrier confirms a change of strict-prefixes at all members of all sites. Once it has passed, no member
// writes a strict key as an ordinary one, even after a restart, and the owners have the writes that were
// made so. The barrier changes nothing, so it may fail at any point, and be repeated.
type Barrier struct {
	Table       *Table
	Coordinator *coordinator.Coordinator
	Replica     *replica.Replica
	Exchange    *antientropy.Exchange
	Strays      *antientropy.Strays
}

// step is one of the barrier's two rounds. All members have passed the first before any is asked for the
// second, because a write at one member leaves hints at another.
type step uint8

const (
	adopted   step = iota + 1 // the member has the setting on disk and in force, and its earlier writes have ended
	delivered                 // it holds no write that an owner is known to lack
)

// barrierRequest is the body of peer.KindStrictBarrier. The JSON keys are part of the protocol, as are those of the reply.
type barrierRequest struct {
	Step     step
	Revision uint64   // of the register, with the change
	Members  []uint64 // the actors that the sender asks: a member that knows of another one must not pass
}

type barrierReply struct {
	Obstacle string `json:",omitempty"` // it continues the member's name; "": the member has passed
}

const noAnswer = "does not answer"

// Await returns nil once all members have confirmed the register as this node knows it now. Its error is a [command.Fault].
// A repeat of the value asks them too, because no node records whether an earlier barrier has passed.
func (b *Barrier) Await(ctx context.Context, isChanged bool) error {
	revision, began := b.Table.Register.Copy().Revision, time.Now()
	for {
		r := b.Table.opt.Mesh.View().Ring
		obstacles := b.askMembers(ctx, r, barrierRequest{adopted, revision, actorsOf(r)})
		if len(obstacles) == 0 {
			obstacles = b.askMembers(ctx, r, barrierRequest{delivered, revision, actorsOf(r)})
		}
		if len(obstacles) == 0 {
			return nil
		}
		limit := barrierTimeout
		if slices.Contains(slices.Collect(maps.Values(obstacles)), noAnswer) {
			limit = silenceTimeout
		}
		if time.Since(began) >= limit || wakeup.Sleep(ctx, barrierPoll) != nil {
			return errUnconfirmed(obstacles, isChanged)
		}
	}
}

func errUnconfirmed(obstacles map[string]string, isChanged bool) error {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(obstacles)) {
		all = append(all, name+" "+obstacles[name])
	}
	if more := len(all) - maxObstacles; more > 0 {
		all = append(all[:maxObstacles], fmt.Sprintf("and %d more", more))
	}
	if !isChanged {
		return command.Fault(fmt.Sprintf("UNCERTAIN strict-prefixes has this value already, but not all members have confirmed it now: %s. "+
			"If the command has answered OK since the value last changed, that OK still holds. "+
			"Otherwise repeat the command once the cluster has settled, until it answers OK", strings.Join(all, "; ")))
	}
	return command.Fault(fmt.Sprintf("UNCERTAIN strict-prefixes is changed, and each node obeys it as soon as it has it, but not all members have confirmed it: %s. "+
		"Do not rely on it yet. Repeat the command once the cluster has settled, until it answers OK", strings.Join(all, "; ")))
}

func actorsOf(r *ring.Ring) (actors []uint64) {
	for _, m := range r.Everyone() {
		actors = append(actors, m.Actor)
	}
	return actors
}

// askMembers runs one step at all members, and returns the obstacles by name.
func (b *Barrier) askMembers(ctx context.Context, r *ring.Ring, q barrierRequest) map[string]string {
	mesh, obstacles := b.Table.opt.Mesh, map[string]string{}
	if err := b.takeStep(ctx, q); err != nil {
		obstacles[mesh.Self] = err.Error()
	}
	body, _ := json.Marshal(q) // numbers never fail
	others := mesh.AllOthers(r)
	answers := mesh.Ask(ctx, others, peer.KindStrictBarrier, body, stepTimeout)
	for _, name := range others {
		var reply barrierReply
		if json.Unmarshal(answers[name], &reply) != nil {
			obstacles[name] = noAnswer
		} else if reply.Obstacle != "" {
			obstacles[name] = reply.Obstacle
		}
	}
	return obstacles
}

// Serve answers a peer.KindStrictBarrier request. It blocks.
func (b *Barrier) Serve(ctx context.Context, req *peer.Request, body []byte) {
	var q barrierRequest
	if err := json.Unmarshal(body, &q); err != nil || q.Step != adopted && q.Step != delivered {
		req.Fail(peer.CodeMalformed, "not a step of the barrier for strict-prefixes")
		return
	}
	var reply barrierReply
	if err := b.takeStep(ctx, q); err != nil {
		reply.Obstacle = err.Error()
	}
	encoded, _ := json.Marshal(reply) // strings never fail
	req.Reply(encoded)
}

// takeStep returns what keeps this node from passing a step.
func (b *Barrier) takeStep(ctx context.Context, q barrierRequest) error {
	if !slices.Equal(q.Members, actorsOf(b.Table.opt.Mesh.View().Ring)) {
		return errors.New("knows other members")
	}
	if q.Step == delivered {
		return b.checkDelivered()
	}
	if err := b.adopt(q.Revision); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	if b.drain(ctx) != nil {
		return errors.New("has yet to finish writes or transactions that began earlier")
	}
	return nil
}

// adopt returns nil if a revision of the register, or a later one, is in force and on disk.
func (b *Barrier) adopt(revision uint64) error {
	t := b.Table
	if v := t.Register.Copy(); v.Revision < revision || v.Uninformed { // if it is uninformed, it would disregard its disk after a restart
		return errors.New("has yet to learn it")
	}
	t.refresh() // another goroutine may have learnt the value, and not put it in force yet
	if err := t.Register.Sync(); err != nil {
		return fmt.Errorf("cannot store it: %w", err)
	}
	if t.opt.Store.Format() < storage.FormatStrictKeys {
		return errors.New("has yet to raise its data format")
	}
	// A change of sites is no part of the register, so one may have passed the check of the change.
	if err := t.opt.CheckHomes(); err != nil && t.opt.Strict.Any() {
		return fmt.Errorf("finds that %w", err)
	}
	return nil
}

// drain waits for the writes that have begun at this node, and for the transactions whose commit records it holds.
func (b *Barrier) drain(ctx context.Context) error {
	if err := b.Coordinator.DrainCommits(ctx); err != nil {
		return err
	}
	records := b.Replica.CommitRecords()
	for earlier := records.IDs(); len(records.SlotsOf(earlier)) > 0; {
		if err := wakeup.Sleep(ctx, barrierPoll); err != nil {
			return err
		}
	}
	return b.Coordinator.DrainWrites(ctx)
}

// checkDelivered returns an error if an owner may lack a write that this node holds. Hints do not show all such
// writes: they have a limit, and an owner may have lost its disk. Anti-entropy knows of the others.
func (b *Barrier) checkDelivered() error {
	for _, h := range b.Replica.HintAccounts().Stats() {
		if h.Cells > 0 || h.Full {
			return fmt.Errorf("still keeps hints for %s", h.Owner)
		}
	}
	if b.Strays.Count() > 0 {
		return errors.New("still holds keys of other nodes' slots")
	}
	up := map[string]bool{}
	for _, name := range b.Table.opt.Mesh.View().Ring.Names() {
		up[name] = true
	}
	var s antientropy.Status
	b.Exchange.FillStatus(&s, up)
	if behind := slices.AppendSeq(slices.Collect(maps.Keys(s.Missed)), maps.Keys(s.Resyncs)); len(behind) > 0 {
		return fmt.Errorf("has yet to compare its data with %s", slices.Min(behind))
	}
	return nil
}
