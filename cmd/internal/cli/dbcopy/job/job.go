package job

import (
	"regexp"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// Job is one run of `dynaring copy`.
type Job struct {
	From, To  endpoint.Endpoint
	Databases loader.Databases
	Follow    bool
	Replace   bool   // keys of the target may be overwritten
	Resumed   bool   // the target holds an earlier run, so it may have keys that the source has deleted
	SpoolDir  string // where the replication stream waits for the target

	Evictions *endpoint.EvictionWatch // of To

	Status *Status
	Lease  *Lease // nil unless Follow
}

// CopiesLibraries reports whether function libraries are copied. They belong to no database, so a
// copy of chosen databases leaves them alone at both ends.
func (j *Job) CopiesLibraries() bool { return j.Databases == nil }

// BookkeepingPrefix begins the names of the keys that a copy keeps in its target.
const BookkeepingPrefix = "dynaring:copy:"

// bookkeepingName matches the lease, the checkpoints and the probes.
var bookkeepingName = regexp.MustCompile(`^` + BookkeepingPrefix + `(lease|checkpoint(:\d+)?|probe:[A-Z2-7]{26,})$`)

// IsBookkeeping reports whether a key is a copy's own. Such keys are neither copied nor compared.
func IsBookkeeping[Key string | []byte](key Key) bool {
	return len(key) >= len(BookkeepingPrefix) && string(key[:len(BookkeepingPrefix)]) == BookkeepingPrefix &&
		bookkeepingName.MatchString(string(key))
}
