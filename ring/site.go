package ring

import (
	"fmt"
	"slices"
	"strings"
)

// MaxSites bounds the sites of a cluster.
const MaxSites = 8

// SiteState says whether a site serves clients.
type SiteState uint8

// The states of a site.
const (
	Active  SiteState = iota
	Loading           // it has yet to copy the other sites' data, and serves nothing
	Leaving           // it takes no writes, and is removed once another site has all that it took
)

// site is what the history says of a site, besides its slot table.
type site struct {
	name     string // "" in a cluster that has never named its only site
	number   int
	state    SiteState
	isNew    bool // it is loading for the first time
	founding bool // the cluster was founded in it: its members' Join events name no site
}

// allSites is what the rings of one history share.
type allSites struct {
	rings       []*Ring  // in the order in which they were added
	members     []Member // sorted by name
	homes       map[uint8]home
	transitions []*Transition
	suspensions []*Suspension // the oldest first
}

// Site returns the name of the ring's site; "" if the cluster has one site, which has no name.
func (r *Ring) Site() string { return r.site.name }

// SiteNumber returns a number below [MaxSites] that no other site has.
func (r *Ring) SiteNumber() int { return r.site.number }

// State returns the state of the ring's site. A nil ring is Active.
func (r *Ring) State() SiteState {
	if r == nil {
		return Active
	}
	return r.site.state
}

// IsNew reports whether the site is loading for the first time, and so has never taken a write.
func (r *Ring) IsNew() bool { return r.site.isNew }

// Sites returns the rings of all sites, this one included, not to be changed. A nil ring has none.
func (r *Ring) Sites() []*Ring {
	if r == nil {
		return nil
	}
	return r.all.rings
}

// OtherSites returns the rings of all sites but this one, not to be changed.
func (r *Ring) OtherSites() []*Ring {
	if r == nil {
		return nil
	}
	return r.others
}

// HasOtherSites reports whether the cluster has several sites.
func (r *Ring) HasOtherSites() bool { return len(r.OtherSites()) > 0 }

// OfSite returns the ring of a site; nil if there is no such site.
func (r *Ring) OfSite(name string) *Ring {
	return find(r.Sites(), func(s *Ring) bool { return s.Site() == name })
}

// SiteOf returns the ring of a member's site; nil if the node is a member of none.
func (r *Ring) SiteOf(node string) *Ring {
	return find(r.Sites(), func(s *Ring) bool { _, ok := s.Member(node); return ok })
}

// IsRemote reports whether a node is a member of another site.
func (r *Ring) IsRemote(node string) bool {
	s := r.SiteOf(node)
	return s != nil && s != r
}

// Everyone returns the members of all sites, sorted by name, not to be changed.
func (r *Ring) Everyone() []Member {
	if r == nil {
		return nil
	}
	return r.all.members
}

// JoinEvent returns the event with which a node joins this ring's site, without an id and a time.
func (r *Ring) JoinEvent(m Member) Event {
	e := Event{Kind: Join, Name: m.Name, Actor: m.Actor, Weight: m.Weight, Zone: m.Zone}
	if !r.site.founding {
		e.Site = r.Site()
	}
	return e
}

// MembersOf returns the members of some sites, sorted by name.
func MembersOf(sites []*Ring) (all []Member) {
	for _, s := range sites {
		all = append(all, s.members...)
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// SiteNames returns the names of some sites.
func SiteNames(sites []*Ring) (names []string) {
	for _, s := range sites {
		names = append(names, s.Site())
	}
	return names
}

// home is the only site that may write a database.
type home struct {
	site string
	// While the home moves, move is the event that began it, and writers are the sites that may have
	// written the database since; nil: all.
	move    EventID
	writers []string
}

// Home returns the home site of a database; "" if every site may write it. While the home is moving
// there, no site may.
func (r *Ring) Home(db uint8) (site string, moving bool) {
	h := r.all.homes[db]
	return h.site, h.move != 0
}

// OtherSitesWrite reports whether a database has no home, in a cluster with several sites.
func (r *Ring) OtherSitesWrite(db uint8) bool { return r.HasOtherSites() && r.all.homes[db].site == "" }

// IsRestricted reports whether the site refuses some commands: see [Ring.CheckServes] and [Ring.CheckWrite].
func (r *Ring) IsRestricted() bool { return r != nil && r.restricted }

// CheckServes returns an error that is an [ErrLoading] if the site is loading.
func (r *Ring) CheckServes() error {
	if r.State() == Loading {
		return siteLoadingError(r.Site())
	}
	return nil
}

// CheckWrite returns a *ReadOnlyError unless this site may write a database.
func (r *Ring) CheckWrite(db uint8) error {
	if !r.IsRestricted() {
		return nil
	}
	if home, moving := r.Home(db); r.State() == Leaving || moving || home != "" && home != r.Site() {
		return &ReadOnlyError{ring: r, db: db}
	}
	return nil
}

// ReadOnlyError says that a site may not write a database. Nothing was stored.
type ReadOnlyError struct {
	ring *Ring
	db   uint8
}

// Error says where the client can write instead.
func (e *ReadOnlyError) Error() string {
	switch home, moving := e.ring.Home(e.db); {
	case e.ring.State() == Leaving:
		return fmt.Sprintf("site %s is leaving the cluster, and takes no writes: connect to another site", e.ring.Site())
	case moving:
		return fmt.Sprintf("the home of database %d is moving to site %s: write there in a moment", e.db, home)
	default:
		return fmt.Sprintf("database %d has its home in site %s, and this node is in %s: write there", e.db, home, e.ring.Site())
	}
}

type siteLoadingError string

func (site siteLoadingError) Error() string {
	return fmt.Sprintf("site %s has yet to copy the data of the other sites: dynaring cluster status says how far it is", string(site))
}

// Is reports that it is an [ErrLoading].
func (siteLoadingError) Is(target error) bool { return target == ErrLoading }

// find returns the first element that is wanted, or the zero value.
func find[T any](all []T, wanted func(T) bool) (found T) {
	if i := slices.IndexFunc(all, wanted); i >= 0 {
		return all[i]
	}
	return found
}
