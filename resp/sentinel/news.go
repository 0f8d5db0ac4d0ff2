package sentinel

import "github.com/dynaring/dynaring/storage/codec"

// News are what one Sentinel tells another: a sequence of a kind, a length and a text. Unknown kinds
// belong to a later release. The kinds 1 and 2 are retired.
const newsName = 0

// AppendNews appends what the other Sentinels have to hear now and then: the answered names.
func (s *Server) AppendNews(b []byte) []byte {
	for _, name := range s.answered.all() {
		b = codec.AppendBytes(append(b, newsName), name)
	}
	return b
}

// Hear takes the news of another Sentinel. It does not block.
func (s *Server) Hear(news []byte) {
	for r := codec.Read(news); len(r.Rest) > 0; {
		switch kind, text := r.Byte(), string(r.Bytes()); {
		case r.Bad:
			return
		case kind == newsName:
			s.answered.add(text)
		}
	}
}
