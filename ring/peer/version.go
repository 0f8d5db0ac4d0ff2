package peer

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// Version is a version of the protocol between nodes: the kinds of requests, the formats of
// requests and replies, and the error codes. It is raised when the work on a release begins.
//
// The two ends of a connection speak the highest version that both know. Before a node sends
// something that older nodes do not understand, it checks for the version that introduced it:
// with [Peers.Speaks] before a request, and with [Request.Speaks] before a reply.
type Version uint8

// The versions that this program speaks: its own and that of the previous release, which allows a
// rolling upgrade. A node without a version in this range is refused in the handshake.
const (
	Newest Version = 11
	Oldest Version = 10
)

// OldestRelease is the first release that speaks Oldest.
const OldestRelease = "0.15.0"

// Range is the versions that a node speaks, both ends included.
type Range struct{ Oldest, Newest Version }

// String prints "1-2", "2" for a single version, and nothing where none is known.
func (r Range) String() string {
	switch {
	case r == Range{}:
		return ""
	case r.Oldest == r.Newest:
		return fmt.Sprint(r.Newest)
	}
	return fmt.Sprintf("%d-%d", r.Oldest, r.Newest)
}

// Common returns the highest version that both speak; false if there is none.
func (r Range) Common(with Range) (Version, bool) {
	v := min(r.Newest, with.Newest)
	return v, v >= max(r.Oldest, with.Oldest)
}

// firstVersion is the range of a node whose nonce carries none. It is only used to refuse that
// node with the right advice.
var firstVersion = Range{1, 1}

// The format of a hello is fixed, so that nodes of any two releases can tell each other why
// they are incompatible. It has no field for versions, so the last bytes of the nonce carry
// them:
//
//	0   random   14 bytes
//	14  start    u64  Identity.Start
//	22  oldest   u8
//	23  newest   u8
//	24  checksum u64  XXH64 over the bytes before
//
// A nonce of version 1 is all random, and has a right checksum once in 2^64. The proofs cover
// the nonces, so with a secret there can be no downgrade attack.
const (
	startAt = nonceLen - 18
	rangeAt = nonceLen - 10
	sumAt   = nonceLen - 8
)

// newNonce returns a nonce that carries its sender's versions and start.
func newNonce(r Range, start uint64) (n [nonceLen]byte) {
	rand.Read(n[:]) // never fails
	binary.LittleEndian.PutUint64(n[startAt:], start)
	n[rangeAt], n[rangeAt+1] = byte(r.Oldest), byte(r.Newest)
	binary.LittleEndian.PutUint64(n[sumAt:], xxhash.Sum64(n[:sumAt]))
	return n
}

// speaks returns the versions that the sender of a hello speaks.
func (h *hello) speaks() Range {
	if binary.LittleEndian.Uint64(h.nonce[sumAt:]) != xxhash.Sum64(h.nonce[:sumAt]) {
		return firstVersion
	}
	return Range{Version(h.nonce[rangeAt]), Version(h.nonce[rangeAt+1])}
}

// start returns the Identity.Start of the sender of a hello.
func (h *hello) start() uint64 { return binary.LittleEndian.Uint64(h.nonce[startAt:]) }

// negotiateVersion returns the version to speak with the sender of h.
func (o *Options) negotiateVersion(h *hello) (Version, error) {
	theirs := h.speaks()
	v, ok := o.Speaks.Common(theirs)
	if !ok {
		return 0, &HandshakeError{Reason: ErrWrongVersion, Detail: DescribeVersionMismatch(o.Self.Name, o.Speaks, h.self.Name, theirs)}
	}
	return v, nil
}

// DescribeVersionMismatch says what two nodes without a common version speak, and what to do about it. Both
// ends get the same text.
func DescribeVersionMismatch(a string, speaks Range, b string, speaksToo Range) string {
	if speaks.Newest > speaksToo.Newest {
		a, speaks, b, speaksToo = b, speaksToo, a, speaks
	}
	step := "upgrade " + a + " one release at a time, until they have one in common"
	// A node that holds an upgrade speaks a single version, but so does one whose cluster requires its newest.
	if speaks.Oldest == speaks.Newest && speaks.Newest+1 == speaksToo.Oldest {
		step = "restart " + a + " without --compatible-with, or upgrade it if it has no such flag"
	}
	return fmt.Sprintf("%s speaks protocol version %v, %s speaks %v: %s", a, speaks, b, speaksToo, step)
}

// incompatibility returns the advice in err if two nodes have no version in common or refuse
// each other's certificates, and otherwise "".
func incompatibility(err error) string {
	var h *HandshakeError
	if errors.As(err, &h) && (h.Reason == ErrWrongVersion || h.Reason == ErrTLS) {
		return h.Detail
	}
	return ""
}

// Speaks reports whether a peer understands what version v introduced. While the peer is not
// connected, that is only true up to this node's oldest version.
//
// A peer may be replaced by an older or newer one between this and a [Peers.Call], so the request
// alone must determine its format and that of its reply. A changed format needs a new kind, or a
// part that older nodes refuse. A node serves the formats of all versions that it speaks.
func (p *Peers) Speaks(name string, v Version) bool {
	if r := (*p.table.Load())[name]; r != nil {
		for i := range r.conns {
			if l := r.conns[i].link.Load(); l != nil {
				return l.version >= v
			}
		}
	}
	return p.opt.Speaks.Oldest >= v
}

// Speaks reports whether the node that asks understands what version v introduced. Behind a relay, that is only
// true up to this node's oldest version.
func (r *Request) Speaks(v Version) bool {
	if r.Relayed {
		return r.link.opt.Speaks.Oldest >= v
	}
	return r.link.version >= v
}
