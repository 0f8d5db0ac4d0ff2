package destination

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	rdbSuffix  = ".rdb"
	gzipSuffix = ".gz"

	// timeLayout sorts as time does, and has no colon, which some file systems refuse.
	timeLayout = "20060102T150405.000Z"
)

var namePattern = regexp.MustCompile(`^dynaring-([0-9a-f]{16})-([0-9T.]+Z)-[0-9a-f]{8}(\.auto)?\.rdb(\.gz)?$`)

// Backup is a file in a folder whose name is one of [NewName] or [NewScheduledName], gzipped or not.
type Backup struct {
	Name      string
	Cluster   uint64
	Time      time.Time
	Size      int64
	Scheduled bool
}

// NewName returns a name for a backup of a cluster. Its random part keeps two backups of the
// same millisecond apart.
func NewName(cluster uint64, at time.Time) string {
	return fmt.Sprintf("dynaring-%016x-%s-%08x%s", cluster, at.UTC().Format(timeLayout), rand.Uint32(), rdbSuffix)
}

// NewScheduledName is like [NewName] for a backup that a cluster makes of itself. Only those are
// pruned.
func NewScheduledName(cluster uint64, at time.Time) string {
	return strings.TrimSuffix(NewName(cluster, at), rdbSuffix) + ".auto" + rdbSuffix
}

// parseName is the inverse of NewName. It leaves the size to the caller.
func parseName(name string) (_ Backup, ok bool) {
	parts := namePattern.FindStringSubmatch(name)
	if parts == nil {
		return Backup{}, false
	}
	cluster, _ := strconv.ParseUint(parts[1], 16, 64) // the pattern has checked it
	at, err := time.Parse(timeLayout, parts[2])
	return Backup{Name: name, Cluster: cluster, Time: at, Scheduled: parts[3] != ""}, err == nil
}
