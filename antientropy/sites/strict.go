package sites

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/ring"
)

// Each site has its own owners and majorities, so a strict key needs one site that writes it. Strict keys can be in
// any database. With several sites, every database must therefore have a home for as long as there are strict keys.

// CheckHomes returns an error if several sites may write some database. It sees each change that this node has decided
// on before the call, and each later one sees the strict-prefixes that were in force at the call.
func (s *Sites) CheckHomes() error {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	r := s.opts.Mesh.View().Ring
	if !r.HasOtherSites() {
		return nil
	}
	if homeless := s.existing(withoutHome(r)); len(homeless) > 0 {
		return fmt.Errorf("several sites could write a strict key, because databases %s have no home: give them one, with dynaring cluster site home %[1]s SITE", ListDatabases(homeless))
	}
	return nil
}

// refuseNoHome returns a refusal if strict keys forbid that some databases have no home.
func (s *Sites) refuseNoHome(databases []uint8) error {
	existing := s.existing(databases)
	if !s.opts.Strict.Any() || len(existing) == 0 {
		return nil
	}
	_, err := refuse("the cluster has strict-prefixes, and without a home for databases %s, several sites could write a strict key. "+
		`Name a site as their home, or first give strict keys up, with CONFIG SET strict-prefixes ""`, ListDatabases(existing))
	return err
}

// existing returns those of some databases that clients can use.
func (s *Sites) existing(databases []uint8) []uint8 {
	return slices.DeleteFunc(slices.Clone(databases), func(db uint8) bool { return int(db) >= s.opts.Databases })
}

// forcesHome reports whether a change takes a home from a site without waiting for it.
func forcesHome(r *ring.Ring, c Change) bool {
	return c.Force && (c.Kind == ring.SetHome && c.Site != "" || c.Kind == ring.RemoveSite && homesOf(r.OfSite(c.Site)) != "")
}
