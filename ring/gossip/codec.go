package gossip

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// What nodes send each other: one event at a time by broadcast, all events by push/pull.
//
//	[format 1][cluster 8B LE][history]
//
// A node that is joining sends cluster 0 and no history. Between members, push/pull carries
// only a digest of the history, which is nearly always the same, and the address to which another
// history can be sent:
//
//	[format 3][cluster 8B LE][the history's digest 8B LE][address]
//
// Once all members understand it, a summary comes with the digest, so that only the difference is sent:
//
//	[format 6][u length][summary][a message of format 3]
//
// Formats 2 and 4 are Paxos messages (paxos.go), and format 5 is a beacon (beacon.go).
const (
	stateFormat   = 1
	digestFormat  = 3
	summaryFormat = 6
)

func encodeSummary(h *ring.History, addr string) []byte {
	return append(codec.AppendBytes([]byte{summaryFormat}, h.Summary().Encode()), encodeDigest(h, addr)...)
}

// cutSummary returns the summary that a message begins with, if any, and the rest.
func cutSummary(b []byte) (ring.Summary, []byte) {
	d := codec.Read(b)
	if d.Byte() != summaryFormat {
		return nil, b
	}
	summary := ring.DecodeSummary(d.Bytes())
	return summary, d.Rest
}

func encodeDigest(h *ring.History, addr string) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{digestFormat}, h.Cluster())
	return append(binary.LittleEndian.AppendUint64(b, h.Digest()), addr...)
}

// decodeDigest reads what encodeDigest gave; ok is false for anything else.
func decodeDigest(b []byte) (cluster, digest uint64, addr string, ok bool) {
	if len(b) < 17 || b[0] != digestFormat {
		return 0, 0, "", false
	}
	_, _, ok = splitAddr(string(b[17:]))
	return binary.LittleEndian.Uint64(b[1:]), binary.LittleEndian.Uint64(b[9:]), string(b[17:]), ok
}

func encodeState(cluster uint64, h *ring.History) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{stateFormat}, cluster)
	return append(b, h.Encoded()...)
}

// decodeState reads what encodeState gave. Its errors wrap [ring.ErrBadHistory]
// or [ring.ErrForeignCluster].
func decodeState(b []byte) (cluster uint64, h *ring.History, err error) {
	if len(b) < 9 || b[0] != stateFormat {
		return 0, nil, fmt.Errorf("%w: not a state that this program reads", ring.ErrBadHistory)
	}
	cluster = binary.LittleEndian.Uint64(b[1:])
	if h, err = ring.DecodeHistory(b[9:]); err != nil {
		return 0, nil, err
	}
	if h.Len() > 0 && (cluster == 0 || h.Cluster() != 0 && h.Cluster() != cluster) {
		return 0, nil, fmt.Errorf("%w: events of %016x sent as those of %016x", ring.ErrForeignCluster, h.Cluster(), cluster)
	}
	return cluster, h, nil
}

// Keys in the store: the encoded history; the members' last known metadata, so that a restarted
// node finds them; and, before there is a history, the node's Paxos state.
const (
	historyKey = "gossip/history"
	membersKey = "gossip/members"
	voterKey   = "gossip/voter"
	leftKey    = "gossip/left" // the Join event of the membership whose end this node has begun to announce
)

// The members' encoding: [format 1][u members]([u length][meta])…, by name.
const membersFormat = 1

func encodeMembers(members map[string]Meta) ([]byte, error) {
	metas := make([]Meta, 0, len(members))
	for _, m := range members {
		metas = append(metas, m)
	}
	slices.SortFunc(metas, func(a, b Meta) int { return strings.Compare(a.Name, b.Name) })
	dst := binary.AppendUvarint([]byte{membersFormat}, uint64(len(metas)))
	for _, m := range metas {
		b, err := m.Encode()
		if err != nil {
			return nil, err
		}
		dst = codec.AppendBytes(dst, string(b))
	}
	return dst, nil
}

func decodeMembers(b []byte) (map[string]Meta, error) {
	out := map[string]Meta{}
	if len(b) == 0 {
		return out, nil
	}
	d := decoder{codec.Read(b)}
	if format := d.Byte(); format != membersFormat {
		return nil, fmt.Errorf("%w: format %d of the members is not known", ErrBadMeta, format)
	}
	for range d.Count(1) {
		m, err := DecodeMeta([]byte(d.string()))
		if d.Bad || err != nil {
			return nil, fmt.Errorf("%w: damaged list of members", ErrBadMeta)
		}
		out[m.Name] = m
	}
	return out, nil
}
