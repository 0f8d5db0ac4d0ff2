package sentinel

import "github.com/dynaring/dynaring/storage/codec"

// News are what one Sentinel tells another: a sequence of a kind, a length and a text. Unknown kinds
// belong to a later release.
const (
	newsName = iota
	// Before peer.VersionReplicaPort: the sender has listed the receiver's master port as a replica.
	newsListed
	newsListedTLS
)

// AppendNews appends what the other Sentinels have to hear now and then: the answered names.
func (s *Server) AppendNews(b []byte) []byte {
	for _, name := range s.answered.all() {
		b = codec.AppendBytes(append(b, newsName), name)
	}
	return b
}

// Hear takes the news of another Sentinel, and reports whether that has listed this node's master
// port as a replica. It does not block.
func (s *Server) Hear(news []byte) (listed bool) {
	for r := codec.Read(news); len(r.Rest) > 0; {
		switch kind, text := r.Byte(), string(r.Bytes()); {
		case r.Bad:
			return listed
		case kind == newsName:
			s.answered.add(text)
		case kind == newsListed, kind == newsListedTLS:
			listed = true
		}
	}
	return listed
}
