package report

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/storage/bytesize"
)

// Site is a site in [Status], as the node that was asked sees it.
type Site struct {
	Name  string   `reply:"name"`
	Own   bool     `reply:"own"`   // the node that was asked is in it
	State string   `reply:"state"` // active, loading, leaving, catching up, away or suspended
	Held  bool     `reply:"held"`  // it is suspended until an operator resumes it
	Nodes []string `reply:"nodes"`
	Up    []string `reply:"up"`
	// Unaware are the nodes that are up, and have not confirmed the history of the node that was asked.
	Unaware []string `reply:"unaware"`
	// Ailing are the nodes that say that they cannot serve every key, or have something for the operator to do.
	Ailing  []string `reply:"ailing"`
	Addr    string   `reply:"addr"` // of a node that is up, for clients
	TLSAddr string   `reply:"tls-addr"`
	Homes   string   `reply:"homes"` // the databases whose home it is or becomes, as in "0,2-5" or "all"
	Waits   []string `reply:"waits"` // for each change under way, "what it does: what it waits for"
	// Stuck says that one of these changes waits for an operator.
	Stuck     bool  `reply:"stuck"`
	DiskBytes int64 `reply:"disk-bytes"` // of the nodes that have answered

	// These are zero for the own site. Lag, Hints and Unsynced are what the site may lack of the own site's
	// writes, and InboundLag is the other direction.
	RoundTrip  time.Duration `reply:"round-trip"`
	Lag        time.Duration `reply:"lag"` // the age of the oldest write that it has not acknowledged
	Hints      int64         `reply:"hints"`
	HintBytes  int64         `reply:"hint-bytes"`
	Unsynced   int64         `reply:"unsynced"` // slots
	InboundLag time.Duration `reply:"inbound-lag"`
}

// Site returns the site with a name.
func (s Status) Site(name string) (_ Site, ok bool) {
	if i := slices.IndexFunc(s.Sites, func(site Site) bool { return site.Name == name }); i >= 0 {
		return s.Sites[i], true
	}
	return Site{}, false
}

// Progress says what each change of a site waits for, and how much a site that loads has received.
func (s Status) Progress(site Site) []string {
	lines := slices.Clone(site.Waits)
	if len(lines) > 0 && site.State == "loading" && site.DiskBytes > 0 {
		lines[0] += "; its disks hold " + bytesize.Format(site.DiskBytes)
		if i := slices.IndexFunc(s.Sites, func(o Site) bool { return o.State == "active" && o.DiskBytes > 0 }); i >= 0 {
			lines[0] += ", and those of site " + s.Sites[i].Name + " " + bytesize.Format(s.Sites[i].DiskBytes)
		}
	}
	return lines
}
