package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/storage/bytesize"
)

// The states of a site.
const (
	siteActive     = "active"
	siteLoading    = "loading"
	siteLeaving    = "leaving"
	siteCatchingUp = "catching up"
	siteSuspended  = "suspended"
)

// Site is a site in [Status], as the node that was asked sees it.
type Site struct {
	Name    string   `reply:"name"`
	Own     bool     `reply:"own"` // the node that was asked is in it
	State   string   `reply:"state"`
	Held    bool     `reply:"held"` // it is suspended until an operator resumes it
	Nodes   []string `reply:"nodes"`
	Up      []string `reply:"up"`
	Addr    string   `reply:"addr"` // of a node that is up, for clients
	TLSAddr string   `reply:"tls-addr"`
	// Problems are the findings that need action among the nodes of another site, without their advice.
	Problems []string `reply:"problems"`

	Homes  string   `reply:"homes"`  // the databases whose home it is or becomes, as in "0,2-5" or "all"
	Moving string   `reply:"moving"` // those of them that no site writes yet
	Waits  []string `reply:"waits"`  // for each change under way, "what it does: what it waits for"
	Stuck  bool     `reply:"stuck"`  // one of these changes waits for an operator
	// Unaware are the nodes that are up, and have not confirmed the history of the node that was asked.
	Unaware []string `reply:"unaware"`

	// These come from its nodes that have answered. Unsettled is the age of their oldest write that is not
	// known to be at all owners in all sites.
	DiskBytes int64         `reply:"disk-bytes"`
	Received  int64         `reply:"received"` // bytes, while it loads
	Unsettled time.Duration `reply:"unsettled"`

	// These are zero for the own site. All but InboundLag are about what it may lack of the own site's writes.
	RoundTrip  time.Duration `reply:"round-trip"`
	Lag        time.Duration `reply:"lag"` // the age of the oldest write that it has not acknowledged
	Hints      int64         `reply:"hints"`
	HintBytes  int64         `reply:"hint-bytes"`
	Unsynced   int64         `reply:"unsynced"` // slots
	InboundLag time.Duration `reply:"inbound-lag"`

	Behind    []string `reply:"behind"`    // the sites whose writes it may lack, other than those in flight
	Full      []string `reply:"full"`      // its nodes whose disks are full
	Silent    []string `reply:"silent"`    // its nodes that are up, and have not answered
	Vacancies int      `reply:"vacancies"` // nodes that have to join before it loads
}

// IsAway reports whether a site has nodes, and none of them answers.
func (s Site) IsAway() bool { return len(s.Up) == 0 && len(s.Nodes) > 0 }

// isLasting reports whether a site is neither being added nor being removed.
func (s Site) isLasting() bool { return s.State != siteLoading && s.State != siteLeaving }

func (s Site) down() []string {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(name string) bool { return slices.Contains(s.Up, name) })
}

// Site returns the site with a name.
func (s Status) Site(name string) (_ Site, ok bool) {
	return s.siteWhere(func(site Site) bool { return site.Name == name })
}

// ownSite returns the site of the node that was asked; zero if the cluster has no sites.
func (s Status) ownSite() Site {
	own, _ := s.siteWhere(func(site Site) bool { return site.Own })
	return own
}

func (s Status) siteWhere(is func(Site) bool) (_ Site, ok bool) {
	if i := slices.IndexFunc(s.Sites, is); i >= 0 {
		return s.Sites[i], true
	}
	return Site{}, false
}

// Progress says what each change of a site waits for, and how much a site that loads has received.
func (s Status) Progress(site Site) []string {
	lines := slices.Clone(site.Waits)
	if len(lines) > 0 && site.Received >= 1<<20 && !site.Stuck {
		lines[0] += "; its nodes have received " + bytesize.Format(site.Received)
		if from, ok := s.siteWhere(func(o Site) bool { return o.State != siteLoading && o.DiskBytes > 0 }); ok {
			lines[0] += ", and those of site " + from.Name + " have " + bytesize.Format(from.DiskBytes) + " on disk"
		}
	}
	return lines
}

// addSites adds the changes of sites that are under way, and the problems with other sites.
func (s Status) addSites(out *Findings) {
	for _, site := range s.Sites {
		for _, line := range s.Progress(site) {
			s.addChange(site, line, out)
		}
		if len(site.Full) > 0 && len(s.Sites) > 1 {
			out.do("site %s is full at %s", site.Name, strings.Join(site.Full, ", ")).
				advise("a node with a full disk stores only deletes, also from other sites. Delete keys, free space, or enlarge the disk")
		}
		if site.Own && len(site.Behind) > 0 {
			out.wait("site %s catches up", site.Name).advise("reads here can miss writes of site %s", strings.Join(site.Behind, ", "))
		}
		if !site.Own {
			s.addLink(site, out)
			s.addRemoteNodes(site, out)
		}
	}
	if large, small := s.extremeSites(); s.Eviction != "" && len(large.Nodes) > max(len(small.Nodes), s.N) {
		out.do("site %s holds less under max-data than site %s", small.Name, large.Name).
			advise("it refuses writes first, or evicts keys from all sites. Give both %s", Plural(len(large.Nodes), "node"))
	}
	if vital := s.vitalSites(); len(vital) > 0 && len(s.lastingSites()) > 2 {
		out.do("site %s has half of all nodes or more", vital[0]).advise("without it, no majority can change users and settings. Add nodes to the other sites")
	}
}

// addChange adds a line about a change of a site, with the way out if the change is stuck.
func (s Status) addChange(site Site, line string, out *Findings) {
	at := s // a site cannot remove itself
	other, found := s.siteWhere(func(o Site) bool { return o.isLasting() && len(o.Up) > 0 })
	if site.Own && found {
		at = s.askedIn(other)
	}
	switch {
	case !site.Stuck:
		out.relay(line).Severity = Converging
	case site.Vacancies > 0 && found:
		out.relay(fmt.Sprintf("%s. If the name is wrong: ", line)).run(at.planCommand("site remove " + site.Name))
	case site.Moving != "" && s.ownSite().isLasting():
		out.relay(fmt.Sprintf("%s. This site can take the home at once, although a lock may then be held twice: ", line)).run(s.takeHomeCommand(site.Moving))
	default:
		out.relay(line)
	}
	(*out)[len(*out)-1].Outage = site.Stuck && site.Moving != ""
}

func (s Status) takeHomeCommand(databases string) string {
	return s.planCommand("site home " + databases + " " + s.ownSite().Name + " --force")
}

// addLink adds what keeps writes from passing between the own site and another one.
func (s Status) addLink(site Site, out *Findings) {
	name := site.Name
	if site.Held {
		out.do("an operator has suspended replication with site %s", name).advise("no writes are replicated to it or from it. To resume:").
			run(s.command("site resume " + name))
	}
	switch {
	case site.IsAway():
		out.do("site %s does not answer", name).advise("check whether the link is cut or its nodes are down. %s Only if it is gone for good:", s.whileAway(site)).
			run(s.planCommand("site remove " + name + " --force"))
		if site.Homes != "" && s.ownSite().isLasting() {
			out.do("site %s is the home of databases %s", name, site.Homes).
				advise("clients here cannot write them. If it is lost, take them, although a lock may then be held twice:").run(s.takeHomeCommand(site.Homes))
		}
	case site.Held, site.State == siteLoading, s.ownSite().State == siteLoading:
	case site.State == siteSuspended:
		out.wait("site %s answers again", name).advise("its suspension is about to end")
	default:
		addSiteLag(site, out)
	}
}

// addSiteLag adds what another site that answers lacks, and how far the own site is behind it.
func addSiteLag(site Site, out *Findings) {
	switch name, lag := site.Name, site.Lag.Round(time.Second); {
	case site.Hints > 0:
		out.wait("site %s lags by %v", name, lag).
			advise("it is given %s that it has missed. If that number grows, the link is too slow, or that site is slow or full", Plural(int(site.Hints), "write"))
	case site.State == siteCatchingUp && site.Unsynced > 0:
		out.wait("site %s catches up", name).advise("the sites compare their data, with %s to go", Plural(int(site.Unsynced), "slot"))
	case site.State == siteCatchingUp:
		out.wait("site %s catches up", name).advise("reads there can miss writes of other sites")
	case site.Lag >= slowHint:
		out.wait("site %s lags by %v", name, lag).advise("if that lasts, the link or that site is too slow")
	}
	if site.InboundLag >= slowHint {
		out.wait("this site lags behind site %s by %v", site.Name, site.InboundLag.Round(time.Second)).advise("reads here can miss what was written there since")
	}
}

// whileAway says in whole sentences what follows from the absence of a site.
func (s Status) whileAway(site Site) string {
	text, nodes, up := "This site goes on, and the two converge when it is back.", 0, 0
	if site.State == siteSuspended && !site.Held {
		text = "It is suspended, so that deleted keys free their space here. The sites converge by themselves when it is back."
	}
	for _, o := range s.Sites {
		nodes, up = nodes+len(o.Nodes), up+len(o.Up)
	}
	if 2*up <= nodes {
		text += " Users and settings cannot be changed here meanwhile."
	}
	return text
}

// askedIn returns the status with commands that go to a node of another site.
func (s Status) askedIn(site Site) Status {
	addr := site.Addr
	if addr == "" || strings.Contains(s.Connection, " --tls") && site.TLSAddr != "" {
		addr = site.TLSAddr
	}
	words := strings.Split(s.Connection, " ")
	if i := slices.Index(words, "-a"); i >= 0 {
		words = slices.Delete(words, i, i+2)
	}
	s.Connection = " -a " + addr + strings.Join(words, " ")
	return s
}

func (s Status) statusCommand() string { return commandPrefix + "status" + s.Connection }

// addRemoteNodes adds the problems of another site's nodes. Only a node of that site has the details.
func (s Status) addRemoteNodes(site Site, out *Findings) {
	if down := site.down(); len(down) > 0 && !site.IsAway() {
		out.do("%s does not reach %s in site %s", s.Self, strings.Join(down, ", "), site.Name).advise("meanwhile no site collects tombstones. Ask there:").
			run(s.askedIn(site).statusCommand())
	}
	if len(site.Problems) > 0 {
		out.do("in site %s, %s", site.Name, strings.Join(site.Problems, "; ")).advise("ask there what to do:").run(s.askedIn(site).statusCommand())
	}
	if len(site.Silent) > 0 {
		out.wait("no answer just now from %s in site %s", strings.Join(site.Silent, ", "), site.Name).advise("ask again")
	}
}

// lastingSites returns the sites that are neither being added nor being removed.
func (s Status) lastingSites() []Site {
	return slices.DeleteFunc(slices.Clone(s.Sites), func(o Site) bool { return !o.isLasting() })
}

// extremeSites returns the lasting sites with the most and with the fewest nodes.
func (s Status) extremeSites() (large, small Site) {
	bySize := func(a, b Site) int { return len(a.Nodes) - len(b.Nodes) }
	if all := s.lastingSites(); len(all) > 0 {
		large, small = slices.MaxFunc(all, bySize), slices.MinFunc(all, bySize)
	}
	return large, small
}

// vitalSites returns the lasting sites without which the others have no majority of the nodes.
func (s Status) vitalSites() (names []string) {
	all, nodes := s.lastingSites(), 0
	for _, site := range all {
		nodes += len(site.Nodes)
	}
	for _, site := range all {
		if len(all) > 1 && 2*len(site.Nodes) >= nodes {
			names = append(names, site.Name)
		}
	}
	return names
}

// siteNotes describe the limits of a layout that an operator may well have chosen.
func (s Status) siteNotes() (notes []string) {
	if vital := s.vitalSites(); len(s.lastingSites()) == 2 {
		notes = append(notes, "changes to users and settings need a majority of all nodes, so they fail while site "+strings.Join(vital, " or ")+" is away")
	}
	if large, small := s.extremeSites(); len(small.Nodes) < len(large.Nodes) {
		notes = append(notes, fmt.Sprintf("site %s has %s and site %s has %d, but each holds all data and applies all writes",
			small.Name, Plural(len(small.Nodes), "node"), large.Name, len(large.Nodes)))
	}
	return notes
}

// siteBacklog is [Status.Backlog] between the sites, and within the others.
func (s Status) siteBacklog(age time.Duration) (out []string) {
	for _, site := range s.Sites {
		switch out = append(out, site.Waits...); {
		case len(s.Sites) == 1:
		case site.State != siteActive && site.State != siteCatchingUp:
			out = append(out, "site "+site.Name+" is "+site.State)
		case !site.Own && len(site.Up) < len(site.Nodes):
			out = append(out, strings.Join(site.down(), ", ")+" of site "+site.Name+" cannot be reached")
		case len(site.Unaware) > 0:
			out = append(out, strings.Join(site.Unaware, ", ")+" of site "+site.Name+" may know another history")
		case site.Unsettled > 0 && site.Unsettled >= age:
			out = append(out, fmt.Sprintf("site %s has writes that are not known to be in all sites, for %s", site.Name, site.Unsettled))
		}
	}
	return out
}

// SiteRow is a site in the words of a table. A cell is empty if it has nothing to say.
type SiteRow struct {
	Site
	NodesUp, RoundTrip, Lag, Hints string
}

// SiteRows returns the sites, in the reply's order.
func (s Status) SiteRows() (rows []SiteRow) {
	for _, site := range s.Sites {
		row := SiteRow{Site: site, NodesUp: fmt.Sprintf("%d of %d", len(site.Up), len(site.Nodes))}
		if !site.Own && len(site.Up) > 0 {
			row.RoundTrip = max(site.RoundTrip, time.Millisecond).String()
		}
		if !site.Own && site.State != siteLoading {
			row.Lag = site.Lag.Round(100 * time.Millisecond).String()
		}
		if site.Moving != "" {
			row.Homes += " (" + site.Moving + " moving)"
		}
		if site.Hints > 0 {
			row.Hints = fmt.Sprintf("%d (%s)", site.Hints, bytesize.Format(site.HintBytes))
		}
		rows = append(rows, row)
	}
	return rows
}
