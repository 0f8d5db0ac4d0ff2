package rdbfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/storage/rdb"
)

// The limits of Header.Aux. Fields beyond them are ignored, as Redis 6's cached scripts.
const (
	maxAuxFields = 64
	maxAuxSize   = 256
)

// auxState is what AUX fields have said, and the Reader has yet to return or verify.
type auxState struct {
	isBackup bool        // a Writer has written the file, so it has a checksum and a trailer
	keys     int64       // the trailer's count
	users    []byte      // for a record of their own
	siblings keySiblings // of the next key
	annex    rdb.Annex   // of the next key

	membersDue bool // members of the last key expire, and a record has yet to say so
	keyRefused bool // a record has said what is wrong with the last key
}

// readAux consumes an AUX field.
func (r *Reader) readAux() {
	name := string(r.s.Bytes())
	value, h := r.s.Bytes(), &r.summary.Header
	if r.s.Err() != nil {
		return
	}
	switch name {
	case auxSibling:
		r.readSibling(value)
	case auxKept:
		r.aux.siblings.kept = r.binaryAux(name, value, 0)
	case auxFieldSiblings:
		r.readFieldSiblings(value)
	case auxFieldExpiries:
		r.aux.annex.FieldExpiries = append(r.aux.annex.FieldExpiries, r.binaryAux(name, value, 0)...)
	case auxIdempotence:
		r.aux.annex.Idempotence = append(r.aux.annex.Idempotence, r.binaryAux(name, value, 0)...)
	case auxMemberExpiry:
		r.aux.membersDue, r.aux.keyRefused = !r.aux.keyRefused && r.lastKey != nil, true
	case auxUsers:
		r.aux.users = r.binaryAux(name, value, 0)
	case auxPromise:
		if r.summary.Promise = (Promise{}); json.Unmarshal(value, &r.summary.Promise) != nil {
			r.s.Fail(damaged("the field %s is not JSON", name))
		}
	case auxCluster:
		h.Cluster, h.Server, r.aux.isBackup = string(value), "dynaring", true
	case auxEstimate:
		h.Keys = auxNumber(value)
	case auxKeys:
		r.aux.keys = auxNumber(value)
	case auxTime:
		h.Time = time.UnixMilli(auxNumber(value))
	case auxCreated:
		h.Time = time.Unix(auxNumber(value), 0)
	case auxRedisVersion:
		h.Server = cmp.Or(h.Server, "Redis "+printable(value))
	case auxValkeyVersion:
		h.Server = "Valkey " + printable(value)
	default:
		if len(h.Aux) < maxAuxFields && len(name)+len(value) <= maxAuxSize {
			h.Aux[name] = string(value)
		}
	}
}

// binaryAux returns a copy of what follows the binaryMark, or nil unless that has atLeast bytes.
func (r *Reader) binaryAux(name string, value []byte, atLeast int) []byte {
	if len(value) <= atLeast || value[0] != binaryMark {
		r.s.Fail(damaged("the field %s is malformed", name))
		return nil
	}
	return bytes.Clone(value[1:])
}

// takeUsers makes the record of users that were read, and reports whether there are any.
func (r *Reader) takeUsers() bool {
	if r.aux.users == nil {
		return false
	}
	r.record, r.aux.users = Record{Type: UsersRecord, Data: r.aux.users}, nil
	return true
}

// takeMemberExpiries makes the record for a key whose members expire, and reports whether one is due.
func (r *Reader) takeMemberExpiries() bool {
	if !r.aux.membersDue {
		return false
	}
	why := &skipError{"it has come without the expiries that KeyDB's EXPIREMEMBER gave its members", rdb.ErrMemberExpiries}
	r.record, r.aux.membersDue = Record{Type: MemberExpiriesRecord, Key: Key{DB: r.db, Name: r.lastKey}, Unsupported: why}, false
	return true
}

// auxNumber parses a field's value. Like Redis, it reads anything but a number as 0.
func auxNumber(value []byte) int64 {
	n, _ := strconv.ParseInt(string(value), 10, 64)
	return n
}

// printable makes a file's text safe for a terminal.
func printable(text []byte) string {
	quoted := strconv.Quote(string(text[:min(len(text), maxQuoted)]))
	return quoted[1 : len(quoted)-1]
}
