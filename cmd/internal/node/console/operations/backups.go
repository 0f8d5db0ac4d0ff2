package operations

import (
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// backupsPage is the data of backups.html.
type backupsPage struct {
	Problems []string
	Count    int64
	Last     *backup
	Next     time.Time     // zero: none is scheduled
	NextIn   time.Duration // 0: it is due
	Members  []backupMember
	Runner   *backupMember // has a backup in progress
	Failures []backupFailure
	Dumps    []dumpFile
	Site     string // that it covers; "": the whole cluster
}

// dumpFile is the file that SAVE and BGSAVE write at a node with --save-to.
type dumpFile struct {
	Node, File string
	Written    *moment // nil: not yet
}

type backup struct {
	Node, File, Caveat string
	Unverified         string // why it was not read back
	Began              *moment
	Took               time.Duration
	Keys               int64
}

// backupMember is a node that is up, and has a destination.
type backupMember struct {
	Name, Destination, Schedule, Problem string
	Keep                                 int64
	Running                              *moment
}

type backupFailure struct {
	Node, Reason string
	Ended        *moment
	Count        int64
}

func loadBackups(r *frame.Request) (any, error) {
	reply, err := r.Record("DCLUSTER", "BACKUPS")
	if err != nil {
		return nil, err
	}
	now := time.UnixMilli(reply.Number("now"))
	p := backupsPage{Site: r.Site, Problems: reply.Texts("problems"), Count: reply.Number("count"), Last: newBackup(reply.Record("last"), now)}
	if next := reply.Number("next"); next > 0 {
		p.Next = time.UnixMilli(next)
		p.NextIn = max(p.Next.Sub(now).Round(time.Second), 0)
	}
	for _, record := range reply.Records("members") {
		m := backupMember{
			Name: record.Text("name"), Destination: record.Text("destination"), Schedule: record.Text("schedule"),
			Problem: record.Text("problem"), Keep: record.Number("keep"), Running: momentAt(record.Number("running"), now),
		}
		if p.Members = append(p.Members, m); m.Running != nil {
			p.Runner = &m
		}
	}
	for _, f := range reply.Records("failures") {
		p.Failures = append(p.Failures, backupFailure{f.Text("node"), f.Text("reason"), momentAt(f.Number("ended"), now), f.Number("count")})
	}
	for _, d := range reply.Records("dumps") {
		p.Dumps = append(p.Dumps, dumpFile{d.Text("node"), d.Text("file"), momentAt(d.Number("written"), now)})
	}
	return p, nil
}

func newBackup(record report.Record, now time.Time) *backup {
	if record == nil {
		return nil
	}
	return &backup{
		Node: record.Text("node"), File: record.Text("file"), Caveat: record.Text("caveat"), Keys: record.Number("keys"),
		Unverified: record.Text("unverified"),
		Began:      momentAt(record.Number("began"), now), Took: record.Duration("ended") - record.Duration("began"),
	}
}
