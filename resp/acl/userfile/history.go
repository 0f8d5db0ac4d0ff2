package userfile

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/resp/acl"
)

// maxApplied is how many applied files the cluster remembers, and how many passwords.
const maxApplied = 256

// digest identifies a table of users, a user or a password; "": none.
type digest string

func shorten(sum [sha256.Size]byte) digest { return digest(hex.EncodeToString(sum[:16])) }

func digestOf(users *acl.Users) digest { return shorten(sha256.Sum256(users.Encode())) }

func digestOfUser(u *acl.User) digest { return digest(strconv.FormatUint(u.Digest(), 16)) }

// appendNewest returns a list that has d at its end and nowhere else, and at most maxApplied entries.
func appendNewest(list []digest, d digest) []digest {
	list = append(slices.DeleteFunc(slices.Clone(list), func(other digest) bool { return other == d }), d)
	return list[max(0, len(list)-maxApplied):]
}

// history is what the cluster remembers of files and of requirepass. It is stored with the users, and
// changes with them.
type history struct {
	Applied []digest // the latest is the last
	// Overridden are those that were replaced by a node that never had them, so that nobody knows
	// which of the two files is the newer.
	Overridden []digest `json:",omitempty"`
	Table      digest   // the users as the latest file has left them, and requirepass after it

	Passwords passwordHistory `json:",omitzero"`
	MemberKey string          `json:",omitempty"` // see member_key.go
}

func (h history) latest() digest {
	if len(h.Applied) == 0 {
		return ""
	}
	return h.Applied[len(h.Applied)-1]
}

// with returns the history after a file has led to users.
func (h history) with(file digest, users *acl.Users) history {
	applied := appendNewest(h.Applied, file)
	overridden := slices.DeleteFunc(slices.Clone(h.Overridden), func(d digest) bool { return d == file || !slices.Contains(applied, d) })
	h.Applied, h.Overridden, h.Table = applied, overridden, digestOf(users)
	return h
}

// record is what a node remembers of its own file. The file is in one of three states:
//
//	settled  Started == Settled: it was applied, or agreed with the cluster's users at some time
//	due      it has changed, and the node has to apply it or to stop
//	refused  it may be of any age, as on a new disk, and is left to the operator
type record struct {
	Started digest // the file at the last start, ACL LOAD or ACL SAVE
	Settled digest // the last file that was settled
	Refused bool
	Names   []string `json:",omitempty"` // in the user lines of Settled
	Saving  digest   `json:",omitempty"` // what ACL SAVE is about to write
}

func (r record) isSettled() bool { return r.Started == r.Settled }
func (r record) isDue() bool     { return !r.isSettled() && !r.Refused }

func settledRecord(c content) record {
	return record{Started: c.digest, Settled: c.digest, Names: c.source.namesInLines()}
}

// afterStart returns the record of a node that starts with a file.
func (r record) afterStart(c content, mayBeOld bool) record {
	next := record{Started: c.digest, Names: r.Names}
	switch {
	case c.digest == r.Saving:
		return settledRecord(c)
	case c.digest == r.Started:
		return r
	case mayBeOld:
		next.Refused = true
	case r.isDue(): // that file may have been applied, so Settled says nothing any more
		next.Refused = c.digest == r.Settled
	default:
		next.Settled = r.Settled
	}
	return next
}

// encode returns the stored form of a history or a record, which hold plain values only.
func encode[T history | record | passwordRecord](v T) []byte {
	b, _ := json.Marshal(v)
	return b
}

// decode returns the zero value for what it cannot read, by which no file is applied.
func decode[T history | record | passwordRecord](b []byte) (v T) {
	if json.Unmarshal(b, &v) != nil {
		return *new(T)
	}
	return v
}
