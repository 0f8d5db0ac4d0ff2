package ring

import (
	"maps"
	"slices"
)

// cluster is the result of a replay so far. It passes each membership event on to the state of one
// site, and applies the events about sites itself.
type cluster struct {
	config  Config
	sites   []*state           // never empty
	removed map[uint64]Removal // shared by the sites
	homes   map[uint8]home
	open    []*Event // the events that began the transitions and suspensions that have not ended
	marks   map[markKey]*SiteEvent
	epoch   uint64 // a digest of all events but Progress
}

// markKey names what one member has announced of one transition or suspension.
type markKey struct {
	since EventID
	actor uint64
}

func newCluster(config Config) *cluster {
	c := &cluster{config: config, removed: map[uint64]Removal{}, homes: map[uint8]home{}, marks: map[markKey]*SiteEvent{}}
	c.addSite(site{founding: true})
	return c
}

func (c *cluster) addSite(of site) {
	for slices.ContainsFunc(c.sites, func(s *state) bool { return s.site.number == of.number }) {
		of.number++
	}
	s := newState(c.config)
	s.site, s.removed = of, c.removed
	c.sites = append(c.sites, s)
}

// clone returns an independent copy.
func (c *cluster) clone() *cluster {
	d := *c
	d.sites, d.open = nil, slices.Clone(c.open)
	d.removed, d.homes, d.marks = maps.Clone(c.removed), maps.Clone(c.homes), maps.Clone(c.marks)
	for _, s := range c.sites {
		s = s.clone()
		s.removed, d.sites = d.removed, append(d.sites, s)
	}
	return &d
}

// named returns the site of a name; nil if there is none.
func (c *cluster) named(name string) *state {
	return find(c.sites, func(s *state) bool { return name != "" && s.site.name == name })
}

// siteOfActor returns the site of a member; nil if the actor is no member.
func (c *cluster) siteOfActor(actor uint64) *state {
	return find(c.sites, func(s *state) bool { return s.memberByActor(actor) >= 0 })
}

// otherActive returns the first active site besides s; nil if there is none.
func (c *cluster) otherActive(s *state) *state {
	return find(c.sites, func(o *state) bool { return o != s && o.site.state == Active })
}

func (c *cluster) apply(e *Event) {
	if e.Kind != Progress {
		c.epoch ^= uint64(e.ID)
	}
	switch {
	case e.Kind == NameSite:
		if s := c.sites[0]; s.site.name == "" {
			s.site.name = e.Site
		}
	case e.Kind.isAboutSites():
		if by := c.siteOfActor(e.By); by != nil { // so two sites cannot remove each other
			c.applySiteEvent(e, by)
		}
	default:
		c.applyToSite(e)
	}
}

// applyToSite applies a membership event. A site that has lost all owners of some slots by it loads again.
func (c *cluster) applyToSite(e *Event) {
	s := c.siteFor(e)
	if s == nil {
		return
	}
	if s.lostSlots = false; e.Kind == Join {
		s.joins ^= uint64(e.ID)
	}
	s.apply(e)
	if s.lostSlots && s.site.state == Active && c.otherActive(s) != nil {
		s.site.state = Loading
		c.open = append(c.open, &Event{ID: e.ID, Kind: AddSite, Site: s.site.name})
	}
}

// siteFor returns the site that a membership event is about; nil if it is to be ignored.
func (c *cluster) siteFor(e *Event) *state {
	ofName := find(c.sites, func(s *state) bool { return s.memberByName(e.Name) >= 0 })
	switch {
	case e.Kind == Join:
		s := c.named(e.Site)
		if e.Site == "" && c.sites[0].site.founding {
			s = c.sites[0]
		}
		if ofName != nil && ofName != s || c.siteOfActor(e.Actor) != nil { // a node stays in its site for life
			return nil
		}
		return s
	case len(c.sites) == 1:
		return c.sites[0]
	case e.Kind == Handover: // whoever began it may be gone
		return find(c.sites, func(s *state) bool {
			return slices.ContainsFunc(e.Moves, func(m Move) bool {
				return slices.ContainsFunc(m.Owners, func(actor uint64) bool { return s.memberByActor(actor) >= 0 })
			})
		})
	}
	return ofName
}

// applySiteEvent applies an event that a member of the site by has issued.
func (c *cluster) applySiteEvent(e *Event, by *state) {
	s := c.named(e.Site)
	switch began := find(c.open, func(o *Event) bool { return o.ID == e.Since }); {
	case e.Kind == AddSite && s == nil && e.Site != "" && by.site.name != "" && len(c.sites) < MaxSites:
		c.addSite(site{name: e.Site, state: Loading, isNew: true})
		c.open = append(c.open, e)
	case e.Kind == RemoveSite && s != nil && s != by:
		c.removeSite(e, s, by)
	case e.Kind == SetHome && (e.Site == "" || s != nil && s.site.state == Active):
		c.setHome(e)
	case e.Kind == Suspend:
		c.open = append(c.open, e)
	case began == nil:
	case e.Kind == Progress:
		c.marks[markKey{e.Since, e.By}] = e.Of
	case e.Kind == Resume && began.Kind == Suspend:
		c.end(func(o *Event) bool { return o == began })
	case e.Kind == Complete && began.Kind != Suspend:
		c.complete(began, e, by)
	}
}

// end forgets some transitions or suspensions.
func (c *cluster) end(is func(began *Event) bool) {
	c.open = slices.DeleteFunc(c.open, is)
	maps.DeleteFunc(c.marks, func(k markKey, _ *SiteEvent) bool {
		return !slices.ContainsFunc(c.open, func(o *Event) bool { return o.ID == k.since })
	})
}

func (c *cluster) removeSite(e *Event, s, by *state) {
	switch {
	case e.Of.Force || s.site.isNew:
		c.dropSite(s, by, e, by.members[by.memberByActor(e.By)].Name)
	case s.site.state == Active && c.otherActive(s) != nil:
		s.site.state = Leaving
		c.open = append(c.open, e)
	}
}

// dropSite ends the membership of a site's members, and gives its homes to the site heir. remover is
// the member that has removed them; "": they have left.
func (c *cluster) dropSite(s, heir *state, e *Event, remover string) {
	for _, m := range s.members {
		if gone := (Removal{Name: m.Name, By: remover, Time: e.Time}); m.Name != "" {
			if remover == "" {
				gone.By = m.Name
			}
			c.removed[m.Actor] = gone
		}
	}
	c.sites = slices.DeleteFunc(c.sites, func(o *state) bool { return o == s })
	for db, h := range c.homes {
		if h.site == s.site.name {
			c.homes[db] = home{site: heir.site.name}
		}
	}
	c.end(func(o *Event) bool {
		if o.Kind == Suspend { // the name may be used again
			return slices.Contains(o.Of.Sites, s.site.name) || !slices.ContainsFunc(c.sites, func(away *state) bool { return !slices.Contains(o.Of.Sites, away.site.name) })
		}
		return o.Site == s.site.name
	})
	if c.otherActive(nil) == nil { // there is no site left to wait for
		heir.site.state, heir.site.isNew = Active, false
		c.end(func(o *Event) bool { return o.Kind != SetHome && o.Site == heir.site.name })
	}
}

// setHome begins to move the home of databases. An earlier move of theirs may have opened its site by
// the time that this one is known there, so that site counts as a writer too.
func (c *cluster) setHome(e *Event) {
	for _, db := range e.Of.Databases {
		switch was, had := c.homes[db]; {
		case e.Site == "":
			delete(c.homes, db)
		case e.Of.Force:
			c.homes[db] = home{site: e.Site}
		case had && was.move == 0 && was.site == e.Site:
		case !had || was.move != 0 && was.writers == nil:
			c.homes[db] = home{site: e.Site, move: e.ID}
		default:
			c.homes[db] = home{site: e.Site, move: e.ID, writers: append(slices.Clip(was.writers), was.site)}
		}
	}
	c.open = append(c.open, e)
	moves := map[EventID]bool{}
	for _, h := range c.homes {
		moves[h.move] = true
	}
	c.end(func(o *Event) bool { return o.Kind == SetHome && !moves[o.ID] })
}

// complete ends the transition that an event began. Its steps are not checked again: an event that
// arrives late must not undo it.
func (c *cluster) complete(began, e *Event, by *state) {
	switch s := c.named(began.Site); began.Kind {
	case AddSite:
		s.site.state, s.site.isNew = Active, false
	case RemoveSite:
		if s == by {
			return
		}
		c.dropSite(s, by, e, "")
	case SetHome:
		for db, h := range c.homes {
			if h.move == began.ID {
				c.homes[db] = home{site: h.site}
			}
		}
	}
	c.end(func(o *Event) bool { return o == began })
}

// ring builds the slot tables of all sites, and returns the first.
func (c *cluster) ring() *Ring {
	all := &allSites{homes: c.homes}
	for _, s := range c.sites {
		r := s.ring()
		r.site, r.all, r.restricted = s.site, all, s.site.state != Active
		for _, h := range c.homes {
			r.restricted = r.restricted || h.move != 0 || h.site != r.Site()
		}
		all.rings = append(all.rings, r)
	}
	all.members = MembersOf(all.rings)
	for _, r := range all.rings {
		r.others = sitesWhere(all.rings, func(o *Ring) bool { return o != r })
	}
	for _, e := range c.open {
		if e.Kind == Suspend {
			all.suspensions = append(all.suspensions, c.suspension(e, all.rings))
		} else if t := c.transition(e, all.rings[0]); t.To != nil {
			all.transitions = append(all.transitions, t)
		}
	}
	return all.rings[0]
}

func sitesWhere(all []*Ring, wanted func(*Ring) bool) []*Ring {
	return slices.DeleteFunc(slices.Clone(all), func(r *Ring) bool { return !wanted(r) })
}

func (c *cluster) progressOf(since EventID, epoch uint64) progress {
	p := progress{epoch: epoch, marks: map[uint64]*SiteEvent{}}
	for k, mark := range c.marks {
		if k.since == since {
			p.marks[k.actor] = mark
		}
	}
	return p
}

// transition returns the transition that an event began. Its epoch changes with every event, so a
// member counts a step only if it knows all that the step's author knew.
func (c *cluster) transition(e *Event, r *Ring) *Transition {
	t := &Transition{ID: e.ID, Kind: e.Kind, To: r.OfSite(e.Site), MinMembers: e.MinMembers, progress: c.progressOf(e.ID, c.epoch)}
	if e.Kind == RemoveSite {
		t.From, t.To = []*Ring{t.To}, find(r.Sites(), func(s *Ring) bool { return s.State() == Active })
		return t
	}
	t.needsAdmission = e.Of != nil && e.Of.Step == Admitted
	if len(c.named(e.Site).members) >= t.MinMembers { // they have joined, even if some were removed since
		t.MinMembers = min(t.MinMembers, len(t.To.members))
	}
	t.From = sitesWhere(t.To.others, func(s *Ring) bool {
		wrote := e.Kind == AddSite
		for _, h := range c.homes {
			wrote = wrote || h.move == e.ID && (h.writers == nil || slices.Contains(h.writers, s.Site()))
		}
		return wrote && !s.IsNew()
	})
	return t
}

// suspension returns the suspension that an event began. Its epoch changes with every join, because a
// new member may have sent cells to other sites before it learnt of the suspension.
func (c *cluster) suspension(e *Event, rings []*Ring) *Suspension {
	sites, epoch := sitesWhere(rings, func(r *Ring) bool { return slices.Contains(e.Of.Sites, r.Site()) }), uint64(0)
	for _, site := range sites {
		epoch ^= c.sites[slices.Index(rings, site)].joins
	}
	return &Suspension{ID: e.ID, Since: e.Time, Sites: sites, Held: e.Of.Force, progress: c.progressOf(e.ID, epoch)}
}
