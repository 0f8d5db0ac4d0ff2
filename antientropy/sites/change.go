package sites

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Change is a change of sites that an operator requests.
type Change struct {
	Kind      ring.Kind // AddSite, RemoveSite, SetHome, Suspend or Resume
	Site      string    // SetHome: "" takes the home away
	This      string    // AddSite: the name for the existing site, if it has none
	Nodes     int       // AddSite: how many have to join before it loads; 0: N, or as many as this site has if that is fewer
	Home      string    // AddSite: the home of the databases that have none, or NoHome
	Databases []uint8   // SetHome
	Force     bool      // RemoveSite, SetHome: do not wait for the other sites
	DryRun    bool
}

// NoHome stands for no site where an operator names a home.
const NoHome = "none"

// maxName bounds the name of a site.
const maxName = 63

// CheckName returns an error unless a site may have a name.
func CheckName(name string) error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	if name == "" || len(name) > maxName || strings.Trim(name, allowed) != "" || strings.EqualFold(name, NoHome) {
		return fmt.Errorf("%q cannot name a site: use 1 to %d letters, digits, '-' and '_', but not %q", name, maxName, NoHome)
	}
	return nil
}

// plan is the events of a change, and what follows from them in whole sentences.
type plan struct {
	events []ring.Event
	text   string
}

func refuse(format string, args ...any) (plan, error) {
	return plan{}, &gossip.RefusedError{Reason: fmt.Sprintf(format, args...)}
}

// Change begins a change, and says what will happen. It returns when the change is on this node's disk,
// or with a *gossip.RefusedError if the change would do harm or makes no sense.
func (s *Sites) Change(c Change) (string, error) {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	v := s.opts.Mesh.View()
	if v.Ring == nil {
		return "", s.opts.Mesh.LoadingError()
	}
	p, err := s.plan(v.Ring, c)
	if err == nil && leavesOneSite(v.Ring, c) {
		p.text += " Without a second site, clients under DQUORUM SITES 2 get UNCERTAIN for writes, and cannot pop: switch them to SITES 1."
	}
	if err == nil && s.opts.Strict.Any() && forcesHome(v.Ring, c) {
		p.text += " WARNING: this holds for strict keys too, so of two acknowledged writes of such a key, neither may have seen the other."
	}
	if err != nil || c.DryRun {
		return p.text, err
	}
	for _, e := range p.events {
		e.Of = cmp.Or(e.Of, new(ring.SiteEvent))
		if e.Kind == ring.AddSite {
			e.Of.Step = ring.Admitted
		}
		if err := s.add(e); err != nil {
			return p.text, err
		}
	}
	return p.text, nil
}

// mayHaveOpened reports whether a site that is new as far as r knows may take writes already. A node of
// another new site cannot rule that out, because no site waits for its consent.
func (s *Sites) mayHaveOpened(r, site *ring.Ring) bool {
	history := s.opts.Mesh.View().History
	return site.IsNew() && slices.ContainsFunc(r.Transitions(), func(t *ring.Transition) bool {
		return t.Kind == ring.AddSite && t.To == site && (r.IsNew() || t.MayBeComplete(history))
	})
}

func refuseOpened(site *ring.Ring) (plan, error) {
	return refuse("site %s may have ended its loading, and take writes already. Try again when dynaring cluster status shows it as active. "+
		"If it is gone for good, dynaring cluster site remove %[1]s --force gives those writes up", site.Site())
}

// leavesOneSite reports whether a change has this site go on without the only other one.
func leavesOneSite(r *ring.Ring, c Change) bool {
	return len(r.Sites()) == 2 && !r.OtherSites()[0].IsNew() && (c.Kind == ring.RemoveSite || c.Kind == ring.Suspend || c.Force)
}

func (s *Sites) plan(r *ring.Ring, c Change) (plan, error) {
	site := r.OfSite(c.Site)
	switch {
	case c.Kind == ring.AddSite:
		return s.planAdd(r, c)
	case c.Kind == ring.SetHome && c.Site == "":
		return s.planNoHome(c)
	case r.Site() == "":
		return refuse("the cluster has one site, which has no name: there is no site %s", c.Site)
	case site == nil:
		return refuse("there is no site %s, only %s", c.Site, strings.Join(ring.SiteNames(r.Sites()), ", "))
	case c.Kind == ring.SetHome:
		return s.planHome(r, site, c)
	case site == r:
		return refuse("%s is in site %s itself: ask a node of another site", s.opts.Mesh.Self, c.Site)
	case c.Kind == ring.RemoveSite:
		return s.planRemove(r, site, c)
	case c.Kind == ring.Suspend:
		return planSuspend(r, site)
	}
	return planResume(r, site)
}

// obstacle returns why a transition among some sites could not end now; "" if it could.
func (s *Sites) obstacle(r *ring.Ring, sites ...*ring.Ring) string {
	var down []string
	for _, m := range ring.MembersOf(sites) {
		if !s.isUp(m.Name) {
			down = append(down, m.Name)
		}
	}
	if len(down) > 0 {
		return strings.Join(down, ", ") + " cannot be reached"
	}
	for _, site := range sites {
		if !r.IsLinked(site) {
			return "site " + site.Site() + " is suspended"
		}
		if site.State() == ring.Loading && !site.IsNew() {
			return "site " + site.Site() + " is loading the slots that it has lost"
		}
		if site.Changing() {
			return "slots are changing their owners in site " + cmp.Or(site.Site(), "this")
		}
	}
	return ""
}

func (s *Sites) planAdd(r *ring.Ring, c Change) (p plan, _ error) {
	this := cmp.Or(r.Site(), c.This, s.opts.Name)
	switch err := cmp.Or(CheckName(c.Site), CheckName(cmp.Or(this, c.Site))); {
	case err != nil:
		return refuse("%v", err)
	case this == "":
		return refuse("the existing site, of %s, needs a name too: give it with --this NAME", strings.Join(r.Names(), ", "))
	case c.This != "" && this != c.This, s.opts.Name != "" && this != s.opts.Name:
		return refuse("%s is in site %s, not in %s", s.opts.Mesh.Self, cmp.Or(r.Site(), s.opts.Name), c.This)
	case r.OfSite(c.Site) != nil && r.OfSite(c.Site).IsNew():
		return refuse("there is a site %s already, which is still loading: see dynaring cluster status", c.Site)
	case r.OfSite(c.Site) != nil:
		return refuse("there is a site %s already: a new node joins it with --site %[1]s", c.Site)
	case len(r.Sites()) == ring.MaxSites:
		return refuse("a cluster has at most %d sites", ring.MaxSites)
	case r.Site() == "":
		p = plan{[]ring.Event{{Kind: ring.NameSite, Site: this}}, fmt.Sprintf("The site of %s is called %s for good: a site cannot be renamed. ", strings.Join(r.Names(), ", "), this)}
	}
	if this == c.Site {
		return plan{p.events, p.text + "No site is added."}, nil
	}
	if why := s.obstacle(r, r.Sites()...); why != "" {
		return refuse("a new site needs all that every node holds, and %s: try again when that has ended", why)
	}
	home, err := s.planFirstHome(r, this, c.Home)
	if err != nil {
		return plan{}, err
	}
	nodes := cmp.Or(c.Nodes, min(r.Config().N, len(r.Members())))
	p.events = slices.Concat(p.events, home.events, []ring.Event{{Kind: ring.AddSite, Site: c.Site, MinMembers: nodes}})
	p.text += fmt.Sprintf("Nodes that are started with --site %s join the new site. Once it has %d of them, it copies all data over the link, and then serves clients.", c.Site, nodes)
	p.text = strings.TrimSpace(p.text + " " + home.text)
	return p, nil
}

// planFirstHome decides who writes the databases without a home once a site is added. There is no default: with
// none, two sites grant the same lock, and with a home, the new site refuses writes. this is the name of r's site.
func (s *Sites) planFirstHome(r *ring.Ring, this, home string) (plan, error) {
	c := Change{Site: home, Databases: withoutHome(r)}
	switch {
	case len(c.Databases) == 0:
		return plan{}, nil
	case home == "":
		return refuse("say which site writes the databases that have no home. With --home %s only that site does, as locks and queues need, and the others answer READONLY. "+
			"With --home none every site does, so two sites can grant the same lock, or pop the same job", this)
	case strings.EqualFold(home, NoHome):
		return plan{text: "Pops, SET NX and WATCH are exclusive only within a site, unless their database has a home."}, s.refuseNoHome(c.Databases)
	case home == this && !r.HasOtherSites():
		c.Force = true // no other site has written, so there is nothing to wait for
		return plan{homeEvent(c), fmt.Sprintf("Only site %s writes databases %s: the new site answers writes with READONLY.", home, ListDatabases(c.Databases))}, nil
	case r.OfSite(home) == nil:
		return refuse("site %s cannot be a home before it has all data: use --home %s. A home can move later, with dynaring cluster site home", home, this)
	}
	return s.planHome(r, r.OfSite(home), c)
}

// withoutHome returns the numbers of all databases that have no home, whether they exist or not.
func withoutHome(r *ring.Ring) (databases []uint8) {
	for db := range math.MaxUint8 + 1 {
		if site, _ := r.Home(uint8(db)); site == "" {
			databases = append(databases, uint8(db))
		}
	}
	return databases
}

func (s *Sites) planRemove(r, site *ring.Ring, c Change) (plan, error) {
	events, homes := []ring.Event{{Kind: ring.RemoveSite, Site: c.Site, Of: &ring.SiteEvent{Force: c.Force}}}, homesOf(site)
	heir := slices.IndexFunc(r.Sites(), func(o *ring.Ring) bool { return o != site && o.State() == ring.Active })
	why := "no other site is active"
	if heir >= 0 {
		why = s.obstacle(r, site, r.Sites()[heir])
	}
	switch opened := s.mayHaveOpened(r, site); {
	case opened && !c.Force:
		return refuseOpened(site)
	case site.IsNew() && !opened:
		return plan{append(holdsWithout(site), events...), fmt.Sprintf("Site %s is still loading, and takes no writes. It is removed at once, and its nodes stop serving.", c.Site)}, nil
	case c.Force && why == "" && site.State() == ring.Active:
		return refuse("site %s answers: remove it without --force, which loses nothing", c.Site)
	case c.Force:
		text := fmt.Sprintf("Site %s is removed at once and for good. Writes that have not left it are lost, and its last transactions may remain in part. Changes to users and settings that have not left it are lost too, so a deleted user may return: check both afterwards. Never remove this site from that side too.", c.Site)
		if homes != "" {
			text += fmt.Sprintf(" Site %s becomes the home of databases %s.", r.Site(), homes)
		}
		if heir < 0 {
			text += fmt.Sprintf(" Site %s is not active yet: all data that it has not copied are lost too.", r.Site())
		}
		return plan{append(holdsWithout(site), events...), text}, nil
	case site.State() == ring.Leaving:
		return refuse("site %s is leaving already", c.Site)
	case why != "":
		return refuse("site %s may have writes that no other site has, and %s. Try again when that has ended. If the site is gone for good, --force gives those writes up", c.Site, why)
	case homes != "":
		return refuse("site %s is the home of databases %s: move them first, with dynaring cluster site home %[2]s %s", c.Site, homes, r.Site())
	}
	text := fmt.Sprintf("Site %s refuses writes with READONLY from now on. Once site %s has all of its writes, it is removed and its nodes stop serving. Move its clients first.", c.Site, r.Sites()[heir].Site())
	if len(holdsWithout(site)) > 0 { // to renew them now would keep its last writes from leaving it
		text += " WARNING: the removal also resumes the sites that you have suspended."
	}
	return plan{events, text}, nil
}

func homeEvent(c Change) []ring.Event {
	return []ring.Event{{Kind: ring.SetHome, Site: c.Site, Of: &ring.SiteEvent{Databases: c.Databases, Force: c.Force}}}
}

func (s *Sites) planNoHome(c Change) (plan, error) {
	if err := s.refuseNoHome(c.Databases); err != nil {
		return plan{}, err
	}
	return plan{homeEvent(c), fmt.Sprintf("Every site may write databases %s. Pops, SET NX and WATCH are then exclusive only within a site.", ListDatabases(c.Databases))}, nil
}

func (s *Sites) planHome(r, site *ring.Ring, c Change) (plan, error) {
	involved, changes := []*ring.Ring{site}, false
	for _, db := range c.Databases {
		home, moving := r.Home(db)
		changes = changes || home != c.Site || moving && c.Force
		for _, o := range site.OtherSites() {
			if (home == "" || home == o.Site() || moving) && !o.IsNew() && !slices.Contains(involved, o) {
				involved = append(involved, o)
			}
		}
	}
	databases, why := ListDatabases(c.Databases), s.obstacle(r, involved...)
	opened := slices.IndexFunc(r.Sites(), func(o *ring.Ring) bool { return s.mayHaveOpened(r, o) })
	switch {
	case site.State() != ring.Active:
		return refuse("site %s is not active, so it cannot be a home", c.Site)
	case !changes:
		return refuse("site %s is the home of databases %s already, or is becoming that", c.Site, databases)
	case c.Force && site != r:
		return refuse("only site %s itself can take a home by force: ask one of its nodes", c.Site)
	case c.Force:
		return plan{homeEvent(c), fmt.Sprintf("Site %s takes the home of databases %s at once, without the writes that have not arrived here. A site that is only cut off goes on writing them until the link is back, so a lock can be held twice and a job can run twice.", c.Site, databases)}, nil
	case opened >= 0: // the move would not wait for its writes
		return refuseOpened(r.Sites()[opened])
	case why != "":
		return refuse("the home would have to wait, and no site could write meanwhile: %s. Try again when that has ended. If the old home is lost, --force takes it at once", why)
	}
	duration := ", which takes some seconds"
	if slices.ContainsFunc(involved[1:], func(from *ring.Ring) bool { return s.isCatchingUp(site, from) || s.isCatchingUp(from, site) }) {
		duration = ". WARNING: the sites are still catching up, in all databases, and the move waits for that, which can take minutes. To keep the outage short, first run dynaring cluster settled --busy --wait 1h"
	}
	return plan{homeEvent(c), fmt.Sprintf("All sites refuse writes to databases %s with READONLY, until site %s has all earlier ones%s. From then on only site %[2]s writes them.", databases, c.Site, duration)}, nil
}

// isCatchingUp reports whether a site may lack more of another one's writes than those in flight.
func (s *Sites) isCatchingUp(site, from *ring.Ring) bool {
	backlog := s.monitor.latest().backlog(from, site)
	return backlog.Hints > 0 || backlog.Resyncing || !backlog.Reached
}

// holdEvent returns the event of an operator's suspension, in which some sites go on.
func holdEvent(staying []*ring.Ring) ring.Event {
	return ring.Event{Kind: ring.Suspend, Of: &ring.SiteEvent{Sites: ring.SiteNames(staying), Force: true}}
}

// holdsWithout returns the events that renew the operator's suspensions which the removal of a site would
// end, because the site is among those that go on.
func holdsWithout(site *ring.Ring) (events []ring.Event) {
	for _, s := range site.Suspensions() {
		if i := slices.Index(s.Sites, site); s.Held && i >= 0 && len(s.Sites) > 1 {
			events = append(events, holdEvent(slices.Concat(s.Sites[:i], s.Sites[i+1:])))
		}
	}
	return events
}

// planSuspend leaves out only the named site, so that each site is resumed by itself. If others are away or
// suspended too, suspendOrResume adds a suspension without all of them.
func planSuspend(r, site *ring.Ring) (plan, error) {
	if isHeld(r, site) {
		return refuse("site %s is suspended already", site.Site())
	}
	return plan{
		[]ring.Event{holdEvent(site.OtherSites())},
		fmt.Sprintf("No writes pass between site %s and the others, even if it answers, until you run: dynaring cluster site resume %[1]s. No write is lost, and the sites converge after that.", site.Site()),
	}, nil
}

// planResume ends the suspensions between this site and another one. If an operator has suspended both
// among further sites, this one stays suspended.
func planResume(r, site *ring.Ring) (p plan, _ error) {
	holdsSite := func(s *ring.Suspension) bool { return s.Held && s.Separates(r, site) && slices.Contains(s.Sites, r) }
	keepsOwn, stays := len(r.Sites()) > 2 && slices.ContainsFunc(r.Suspensions(), holdsSite), false
	for _, suspension := range r.Suspensions() {
		switch {
		case !suspension.Separates(r, site):
		case suspension.Held && !holdsSite(suspension) && keepsOwn:
			stays = true
		default:
			if suspension.Held && len(suspension.Sites)+1 < len(r.Sites()) { // 0.10.0 held several sites with one event
				resumed := site
				if !holdsSite(suspension) {
					resumed = r
				}
				p.events = append(p.events, holdEvent(append(slices.Clip(suspension.Sites), resumed)))
			}
			p.events = append(p.events, ring.Event{Kind: ring.Resume, Since: suspension.ID})
		}
	}
	if len(p.events) == 0 {
		return refuse("site %s is not suspended", site.Site())
	}
	p.text = fmt.Sprintf("Site %s and this one compare all their data, and converge. If it does not answer, it is suspended again after a while.", site.Site())
	if stays {
		p.text = fmt.Sprintf("Site %s is resumed, but site %s itself stays suspended.", site.Site(), r.Site())
	}
	return p, nil
}
