package userfile

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

	"github.com/dynaring/dynaring/resp/acl"
)

// maxApplied is how many applied files the cluster remembers.
const maxApplied = 256

// digest identifies a table of users; "": none.
type digest string

func digestOf(users *acl.Users) digest {
	sum := sha256.Sum256(users.Encode())
	return digest(hex.EncodeToString(sum[:16]))
}

// history is what the cluster remembers of files. It is stored with the users, and changes with them.
type history struct {
	Applied []digest // the latest is the last
	// Overridden are those that were replaced by a node that never had them, so that nobody knows
	// which of the two files is the newer.
	Overridden []digest `json:",omitempty"`
	Table      digest   // the users as the latest file has left them
}

func (h history) latest() digest {
	if len(h.Applied) == 0 {
		return ""
	}
	return h.Applied[len(h.Applied)-1]
}

// with returns the history after a file has led to users.
func (h history) with(file digest, users *acl.Users) history {
	applied := append(slices.DeleteFunc(slices.Clone(h.Applied), func(d digest) bool { return d == file }), file)
	applied = applied[max(0, len(applied)-maxApplied):]
	overridden := slices.DeleteFunc(slices.Clone(h.Overridden), func(d digest) bool { return d == file || !slices.Contains(applied, d) })
	return history{applied, overridden, digestOf(users)}
}

// record is what a node remembers of its own file. The file is in one of three states:
//
//	settled  Started == Settled: it was applied, or agreed with the cluster's users at some time
//	due      it has changed, and the node has yet to apply or refuse it
//	refused  it is left to the operator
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
func (r record) afterStart(c content) record {
	switch {
	case c.digest == r.Saving:
		return settledRecord(c)
	case c.digest == r.Started:
		return r
	case r.Started == "": // a new disk, or the upgrade: the file may be of any age
		return record{Started: c.digest, Refused: true}
	case r.isDue(): // that file may have been applied, so Settled says nothing any more
		return record{Started: c.digest, Refused: c.digest == r.Settled, Names: r.Names}
	}
	return record{Started: c.digest, Settled: r.Settled, Names: r.Names}
}

// encode returns the stored form of a history or a record, which hold plain values only.
func encode[T history | record](v T) []byte {
	b, _ := json.Marshal(v)
	return b
}

// decode returns the zero value for what it cannot read, by which no file is applied.
func decode[T history | record](b []byte) (v T) {
	if json.Unmarshal(b, &v) != nil {
		return *new(T)
	}
	return v
}
