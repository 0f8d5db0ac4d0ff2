package sentinel

import "github.com/dynaring/dynaring/storage/codec"

// News are what one Sentinel tells another: a sequence of a kind, a length and a text. Unknown kinds
// belong to a later release.
const (
	newsName = iota
	newsReader
	newsTLSReader
)

// AppendNews appends what the other Sentinels have to hear now and then: the answered names.
func (s *Server) AppendNews(b []byte) []byte { return s.appendNews(b) }

func (s *Server) appendNews(b []byte, readers ...origin) []byte {
	for _, name := range s.answered.all() {
		b = codec.AppendBytes(append(b, newsName), name)
	}
	for _, r := range readers {
		kind := byte(newsReader)
		if r.byTLS {
			kind = newsTLSReader
		}
		b = codec.AppendBytes(append(b, kind), r.ip)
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
		case kind == newsReader, kind == newsTLSReader:
			s.readers.add(origin{text, kind == newsTLSReader}, readerTime)
		}
	}
}
