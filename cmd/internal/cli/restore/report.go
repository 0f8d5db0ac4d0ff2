package restore

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// report is what the summary says.
type report struct {
	loader.Counts
	source string
	dryRun bool
	merges bool
	begun  bool // the checks have passed, so something may have been written
	isLog  bool
	isCut  bool // the log ends within a command
	taken  time.Time
	lacks  string // the slots that a partial backup lacks

	atStartup, acceptsCut bool // see [AtStartup]

	canMerge  bool   // the target holds siblings
	hasFilter bool   // without one, only the bookkeeping of a copy is left out
	evicted   string // see [endpoint.EvictionWatch.Problem]

	readOnly          int64 // those of the Filtered keys that this site may not write
	readOnlyDatabases []string

	commands, failedCommands int64
	expiredInLog             int64
	users, failedUsers       int64
	notes                    []string
}

func (r *report) notef(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
	}
}

func (r *report) describeFile(s rdbfile.Summary, o *options) {
	r.taken = s.Header.Time
	if s.Header.Cluster != "" && !s.Promise.Moment {
		r.notef("the backup is not a consistent snapshot: dynaring backup FILE --verify-only says why")
	}
	if s.Functions > 0 && o.skipsFunctions() {
		r.notef("functions are left out with --db or --match: add --functions")
	}
	if s.Users && !o.users {
		r.notef("users are restored only with --users")
	}
}

func (r *report) isComplete() bool {
	if r.isCut && !r.acceptsCut || r.evicted != "" && !r.atStartup {
		return false
	}
	return r.readOnly+r.Existing+r.Failed+r.LibrariesFailed+r.failedCommands+r.failedUsers == 0
}

// print writes the summary. err is what has ended the restore early, if anything.
func (r *report) print(w io.Writer, took time.Duration, err error) {
	restored, replaced, merged, replayed := "restored", "replaced", "merged", "replayed"
	if r.dryRun {
		restored, replaced, merged, replayed = "to restore", "to replace", "to merge", "to replay"
	}
	written := progress.Count(r.Written, "key")
	if r.isLog {
		written = countIf(r.Written, "key", " of the snapshot")
	}
	filtered, whyFiltered := "bookkeeping", " of dynaring copy, skipped"
	if r.hasFilter {
		filtered, whyFiltered = "not selected", ""
	}
	remedy := "--replace overwrites"
	if r.merges {
		remedy = "only strings are merged, and --replace overwrites"
	} else if r.canMerge {
		remedy = "--replace overwrites, and rewinds strict keys too; --merge adds siblings to strings that are not strict"
	}
	rows := []string{
		restored, joinParts(written, countIf(r.Libraries, "function library", ""), countIf(r.users, "user", "")),
		replaced, countIf(r.Replaced, "key", ""),
		merged, countIf(r.Merged, "key", ", as further siblings: SCAN with SIBLINGS 2 finds them"),
		replayed, countIf(r.commands, "command", ""),
		"perhaps restored", countIf(r.Unsure, "key", ", sent but not acknowledged"),
		"equal", countIf(r.Equal, "key", ", skipped"),
		"expired", countIf(r.Expired, "key", ", skipped"),
		"expired", countIf(r.expiredInLog, "key", ", deleted after the replay"),
		filtered, countIf(r.Filtered-r.readOnly, "key", whyFiltered),
		"NOT restored", countIf(r.readOnly, "key", " that this site may not write: restore in the home, with --db "+strings.Join(r.readOnlyDatabases, ",")),
		"NOT restored", countIf(r.Existing, "key", " with other contents in the cluster: "+remedy),
		"NOT restored", joinParts(countIf(r.Failed, "key", ""), countIf(r.LibrariesFailed, "function library", ""),
			countIf(r.failedUsers, "user", ""), countIf(r.failedCommands, "command", "")),
		"slots in doubt", r.lacks,
		"EVICTED", r.evicted,
		"without siblings", countIf(r.SiblingsDropped, "key", ": of concurrent SETs or HSETs, only the newest value is restored"),
	}
	if !r.taken.IsZero() {
		rows = append(rows, "as of", r.taken.UTC().Format(time.RFC3339))
	}
	for _, note := range r.notes {
		rows = append(rows, "note", note)
	}
	progress.Summary(w, r.headline(progress.Duration(took), err), rows...)
}

func (r *report) headline(took string, err error) string {
	switch {
	case r.dryRun:
		return fmt.Sprintf("Dry run of %s in %s: nothing was written.", r.source, took)
	case err != nil && r.atStartup:
		return fmt.Sprintf("Loading %s STOPPED after %s. The node's next start loads it again.", r.source, took)
	case err != nil && r.isLog:
		return fmt.Sprintf("The replay of %s STOPPED after %s. It cannot be resumed: to start over, empty the cluster with FLUSHALL.", r.source, took)
	case err != nil:
		return fmt.Sprintf("The restore of %s STOPPED after %s. What is restored stays, and another run skips it.", r.source, took)
	case !r.isComplete():
		return fmt.Sprintf("Restored %s only IN PART, in %s.", r.source, took)
	case r.lacks != "":
		return fmt.Sprintf("Restored the PARTIAL backup %s in %s.", r.source, took)
	}
	return fmt.Sprintf("Restored %s in %s.", r.source, took)
}

// countIf returns "" for none, which leaves the row out.
func countIf(n int64, noun, suffix string) string {
	if n == 0 {
		return ""
	}
	return progress.Count(n, noun) + suffix
}

func joinParts(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ", ")
}
