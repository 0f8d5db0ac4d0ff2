package rdbfile

import (
	"io"
	"maps"
)

// Summary is what a file holds.
type Summary struct {
	Header  Header
	Promise Promise // the header's, unless the trailer has weakened it

	Keys          int64         // including those that are unsupported or have expired
	Databases     map[int]int64 // the keys in each
	Expiring      int64         // keys with an expiry
	Siblings      int64         // keys with siblings
	AnnexedHashes int64         // hashes whose field expiries are in AUX fields
	Functions     int64         // libraries
	Unsupported   int64         // keys and libraries that dynaring cannot take
	Bytes         int64         // decompressed
	Users         bool
	Checksummed   bool // the file has a checksum, and it was verified
}

func (s *Summary) count(rec *Record) {
	switch rec.Type {
	case KeyRecord:
		s.Keys++
		s.Databases[rec.DB]++
		s.Expiring += min(1, rec.Expiry)
		if rec.HasSiblings {
			s.Siblings++
		}
	case FunctionRecord:
		s.Functions++
	case UsersRecord:
		s.Users = true
	}
	if rec.Unsupported != nil && rec.Type != ModuleRecord {
		s.Unsupported++
	}
}

// Summary returns what the file has held so far.
func (r *Reader) Summary() Summary {
	s := r.summary
	s.Bytes, s.Databases = r.Offset(), maps.Clone(s.Databases)
	return s
}

// Verify reads a whole file, which may be gzipped, and decodes every value.
func Verify(src io.Reader) (Summary, error) {
	r, err := NewReader(src, Options{})
	if err != nil {
		return Summary{}, err
	}
	for {
		if _, err := r.Next(); err == io.EOF {
			return r.Summary(), nil
		} else if err != nil {
			return r.Summary(), err
		}
		for range r.Pieces() { // Next returns an error that is final, and the summary counts others
		}
	}
}
