package node

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/clustertime"
)

// This file compares this node's clock with those of the others. Package clustertime decides what time it is.

const (
	versionClock peer.Version = 3 // brings wire.KindClock

	// lookAtClock is how often a node looks whether its clock was set, and compareClocks how often it asks others
	// anyway. It asks clocksAsked of them at a time.
	lookAtClock   = 250 * time.Millisecond
	compareClocks = 10 * time.Second
	clocksAsked   = 8
)

// hearClock asks a member that this node has just connected to for its clock, so that the time is right before
// clients are served.
func (n *Node) hearClock(who peer.Identity, ask func(kind uint8, body []byte) ([]byte, error)) {
	asked := n.wall.Steady()
	if answer, err := ask(wire.KindClock, nil); err == nil { // else keepClock asks again
		n.noteClock(who.Name, answer, asked)
		n.wall.Compare(n.others(n.gossip.View().Ring))
	}
}

// clocks is the answer to a KindClock request, as JSON.
type clocks struct {
	Own   time.Time            // the answering node's own
	Known map[string]time.Time // those that it has asked for
}

func (n *Node) noteClock(name string, answer []byte, asked time.Duration) {
	var c clocks
	if err := json.Unmarshal(answer, &c); err == nil {
		n.wall.Hear(name, c.Own, c.Known, asked)
	}
}

func (n *Node) serveClock(req *peer.Request) {
	answer, err := json.Marshal(clocks{n.wall.Own(), n.wall.Known()})
	if err != nil {
		req.Fail(wire.CodeFailed, err.Error()) // a clock beyond the year 9999
		return
	}
	req.Reply(answer)
}

// keepClock compares this node's clock with the others' again and again, and at once when it was set.
func (n *Node) keepClock(ctx context.Context) error {
	tick := time.NewTicker(lookAtClock)
	defer tick.Stop()
	last, next := -compareClocks, 0
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		if n.wall.Steady()-last < compareClocks && !n.wall.WasSet() {
			continue
		}
		var heard sync.WaitGroup
		others := n.others(n.gossip.View().Ring)
		for range min(clocksAsked, len(others)) {
			name := others[next%len(others)]
			if next++; !n.peers.Speaks(name, versionClock) {
				continue
			}
			heard.Add(1)
			asked := n.wall.Steady()
			n.peers.Call(name, peer.Foreground, wire.KindClock, nil, time.Now().Add(clustertime.Slack/2), func(r peer.Reply) {
				defer heard.Done()
				if r.Err == nil {
					n.noteClock(name, r.Body, asked)
				}
			})
		}
		heard.Wait()
		n.judgeClock(others)
		last = n.wall.Steady()
	}
}

// judgeClock corrects this node's time, and tells its log when that begins to be necessary.
func (n *Node) judgeClock(others []string) {
	text := clockText(n.cfg.Name, n.wall.Compare(others))
	if old := n.clockOff.Swap(&text); old != nil && (*old == "") == (text == "") || old == nil && text == "" {
		return
	}
	if text == "" {
		n.log.Info("the clock is right again")
	} else {
		n.log.Warn(text)
	}
}

// clockText says what is wrong with a node's clock, and what to do; "" if nothing is.
func clockText(name string, v clustertime.Verdict) string {
	const cure = "set the clock, and have it kept right (NTP)"
	off := v.Off.Abs().Round(time.Second)
	switch {
	case v.Off > 0:
		return fmt.Sprintf("the clock of %s is %v ahead of most others: %s. Until then, keys expire by the others' time", name, off, cure)
	case v.Off < 0:
		return fmt.Sprintf("the clock of %s is %v behind most others: %s. Until then, keys expire by the others' time", name, off, cure)
	case v.Apart > 0:
		return fmt.Sprintf("the clocks of the nodes are %v apart, and no time is that of most: %s on each of them. Until then, keys expire earlier at some nodes", v.Apart.Round(time.Second), cure)
	}
	return ""
}

// clockWarning is what status says of the clock.
func (n *Node) clockWarning() string {
	if text := n.clockOff.Load(); text != nil {
		return *text
	}
	return ""
}
