package sentinel

import "github.com/dynaring/dynaring/storage/codec"

// News are what one Sentinel tells another: a sequence of a kind, a length and a text. Unknown kinds
// belong to a later release. The kinds 1 and 2 are retired.
const (
	newsName    = 0
	newsElected = 3
	newsVote    = 4
)

// AppendNews appends what the other Sentinels have to hear: the answered names, and the state of the election.
func (s *Server) AppendNews(b []byte) []byte {
	for _, name := range s.answered.all() {
		b = codec.AppendBytes(append(b, newsName), name)
	}
	return s.election.appendNews(b)
}

// Hear takes the news of another Sentinel, and reports whether they call for a [Server.Update]. It does not block.
func (s *Server) Hear(peer string, news []byte) (changed bool) {
	var record, vote []byte
	for r := codec.Read(news); len(r.Rest) > 0; {
		switch kind, text := r.Byte(), r.Bytes(); {
		case r.Bad:
			return false
		case kind == newsName:
			s.answered.add(string(text))
		case kind == newsElected:
			record = text
		case kind == newsVote:
			vote = text
		}
	}
	return s.election.hear(peer, record, vote)
}
