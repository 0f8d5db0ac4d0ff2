package sentinel

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
)

// election makes failovers last. A Sentinel answers by its proposal: the elected assignment, failed over to the
// nodes that it sees ready. That takes no message, and Sentinels that see the same propose the same. Once a majority
// votes for one proposal, it is elected with the next epoch, and the highest epoch spreads to all, as in Redis.
//
// Without the vote, a Sentinel that was cut off would bring its view back with it, and the two ends of a broken
// link would take clients from each other for ever. No data depend on the result, so none of this is on disk.
type election struct {
	mu      sync.Mutex
	elected assignment
	// record is [epoch 8B BE][elected], or empty before the first election. The greater of two records wins.
	record []byte
	vote   string            // the digest of this Sentinel's proposal; "": none
	votes  map[string]string // of the peers
}

const epochBytes = 8

// propose returns the assignment for a view, and whether the other Sentinels are known to agree.
func (e *election) propose(v *View) (_ assignment, agreed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	members, ready := namesOf(append([]Node{v.Self}, v.Peers...)), namesOf(v.Ready)
	maps.DeleteFunc(e.votes, func(name, _ string) bool { return !slices.Contains(members, name) })
	if len(ready) == 0 {
		e.vote = ""
		return nil, false
	}
	proposal := e.elected.failOver(members, ready)
	e.vote = string(binary.BigEndian.AppendUint64(nil, xxhash.Sum64(proposal.appendTo(nil))))
	votes := 0
	for _, name := range ready {
		if name == v.Self.Name || e.votes[name] == e.vote {
			votes++
		}
	}
	// Half are enough if they see nobody else, and so cannot contend with the other half.
	agreed = 2*votes > len(members) || 2*votes == len(members) && votes == len(ready)
	if agreed && v.InUse && (e.record == nil || !maps.Equal(proposal, e.elected)) {
		e.elected, e.record = proposal, proposal.appendTo(binary.BigEndian.AppendUint64(nil, e.epoch()+1))
	}
	return proposal, agreed
}

// epoch counts the elections. e.mu is held.
func (e *election) epoch() uint64 {
	if e.record == nil {
		return 0
	}
	return binary.BigEndian.Uint64(e.record)
}

func (e *election) appendNews(b []byte) []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.record != nil {
		b = codec.AppendBytes(append(b, newsElected), e.record)
	}
	if e.vote != "" {
		b = codec.AppendBytes(append(b, newsVote), e.vote)
	}
	return b
}

// hear takes a peer's record and vote, which may be empty, and reports whether either is new.
func (e *election) hear(peer string, record, vote []byte) (changed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if changed = e.votes[peer] != string(vote); changed {
		e.votes[peer] = string(vote)
	}
	if len(record) > epochBytes && bytes.Compare(record, e.record) > 0 {
		if a, ok := decodeAssignment(record[epochBytes:]); ok {
			e.elected, e.record, changed = a, bytes.Clone(record), true
		}
	}
	return changed
}

// namesOf returns the names of nodes, sorted.
func namesOf(nodes []Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	slices.Sort(names)
	return names
}
