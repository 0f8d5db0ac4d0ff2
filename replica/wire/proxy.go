package wire

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// Proxied is a KindProxy request: a KindRead or KindApply request that the receiver sends on.
//
//	request  bytes node, kind 1, µs left, body
type Proxied struct {
	To   string
	Kind uint8
	// Left is for how long after it was sent the proxy may still send the request on. It keeps
	// cells from being sent once they are too old (invariant: no resurrection).
	Left time.Duration
	Body []byte
}

// Encode returns the request.
func (p Proxied) Encode() []byte {
	out := codec.AppendBytes(make([]byte, 0, len(p.To)+len(p.Body)+16), []byte(p.To))
	return append(binary.AppendUvarint(append(out, p.Kind), uint64(max(0, p.Left.Microseconds()))), p.Body...)
}

// DecodeProxy reads a KindProxy request. The result aliases body.
func DecodeProxy(body []byte) (p Proxied, ok bool) {
	d := codec.Read(body)
	p.To, p.Kind = string(d.Bytes()), d.Byte()
	p.Left = time.Duration(min(d.Uint(), math.MaxUint32)) * time.Microsecond
	p.Body = d.Rest
	return p, !d.Bad && (p.Kind == peer.KindRead || p.Kind == peer.KindApply)
}
