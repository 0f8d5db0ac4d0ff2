package resp

import (
	"sync"
	"time"
)

// Scripts of job queues publish something with nearly every call, mostly on the same few channels. In a script, PUBLISH has
// to answer at once how many clients get the message, which is sent only later. To ask the other nodes each time would
// take longer than all the rest. So a node remembers for a moment what they have said.

const (
	audienceLasts = time.Second
	maxAudiences  = 1024 // channels
)

// audiences are how many clients of the other nodes have subscribed to channels. The zero value knows none.
type audiences struct {
	mu sync.Mutex
	of map[string]audience // by kind and name
}

type audience struct {
	n    int64
	when time.Time
}

func (a *audiences) known(channel string) (n int64, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if found := a.of[channel]; time.Since(found.when) < audienceLasts {
		return found.n, true
	}
	return 0, false
}

func (a *audiences) note(channel string, n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.of == nil || len(a.of) >= maxAudiences {
		a.of = map[string]audience{}
	}
	a.of[channel] = audience{n, time.Now()}
}

// subscribers returns how many clients have subscribed to a channel. Those of other nodes are counted once in a while.
func (b *batch) subscribers(name string, channel []byte) int64 {
	op := byte(tellCount)
	if name == "spublish" {
		op = tellShardCount
	}
	own := int64(b.s.Hub.count(kindOf(op), channel))
	if b.ss.View == ClusterView {
		return own
	}
	key := string(append([]byte{op}, channel...))
	others, ok := b.s.scripts.audiences.known(key)
	if !ok {
		for _, answer := range b.s.opts.Cluster.Broadcast(appendParts([]byte{op}, channel))() {
			if parts, ok := splitParts(answer); ok && len(parts) == 1 {
				others += number(parts[0])
			}
		}
		b.s.scripts.audiences.note(key, others)
	}
	return own + others
}
