package gossip

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/ring"
)

// replay returns the ring that a history gives for this node's site; for a new node, that of the first site.
func (loop *stateLoop) replay(h *ring.History) (*ring.Ring, error) {
	r, err := loop.rings.Replay(h)
	return cmp.Or(r.SiteOf(loop.g.self.Name), r), err
}

// siteToJoin returns the ring of the site that this node is to join. A node stays in its site for
// life. Unless the error is fatal, the node waits for an operator to add its site.
func (loop *stateLoop) siteToJoin(r *ring.Ring) (*ring.Ring, error) {
	name, want := loop.g.self.Name, loop.g.opts.Site
	if was := r.SiteOf(name); was != nil {
		if err := loop.checkSite(was); err != nil {
			return nil, fatal{err}
		}
		return was, nil
	}
	sites := strings.Join(ring.SiteNames(r.Sites()), ", ")
	switch site := r.OfSite(want); {
	case want == "" && r.HasOtherSites():
		return nil, fatal{fmt.Errorf("the cluster has the sites %s: say with --site which of them %s is in", sites, name)}
	case want == "", r.Site() == "" && len(r.Members()) == 0:
		return r, nil
	case site == nil && sites == "":
		loop.unnamedSite = r.Names()[0]
		return nil, fmt.Errorf("the cluster has no site %s. If it is a new site, add it at an existing node: dynaring cluster site add %[1]s --home SITE|none. To join the existing nodes, start without --site", want)
	case site == nil:
		return nil, fmt.Errorf("the cluster has no site %s, only %s. Check --site or, if it is a new site, add it at an existing node: dynaring cluster site add %[1]s --home SITE|none", want, sites)
	case site == r.SiteOf(loop.unnamedSite): // to join might stretch its quorums over two data centres
		return nil, fmt.Errorf("%s is no new site: it has become the name of the existing site of %s. If %s is in that data centre, start it again. If not, start it with another --site, and add that site",
			want, loop.unnamedSite, name)
	case site.State() == ring.Leaving:
		return nil, fatal{fmt.Errorf("site %s is leaving the cluster, and takes no new node", want)}
	default:
		return site, nil
	}
}

// checkSite returns an error if the operator has named another site than that of this node's ring.
func (loop *stateLoop) checkSite(r *ring.Ring) error {
	if want := loop.g.opts.Site; want != "" && r.Site() != "" && want != r.Site() {
		return fmt.Errorf("%w: %s is a member of site %s, and cannot change to --site %s. Correct --site; a node of site %[4]s needs another name and an empty --data-dir",
			ring.ErrBadConfig, loop.g.self.Name, r.Site(), want)
	}
	return nil
}

// overrules reports whether a member of this site counts as alive although memberlist has just said
// that it is not, because the connection to it works. A site that is cut off declares all members of
// this one dead, and spreads that when the cut heals. That must move no leader here.
func (loop *stateLoop) overrules(name string) bool {
	if loop.alive[name] {
		defer delete(loop.overruled, name)
		return loop.overruled[name]
	}
	if o := &loop.g.opts; loop.ring.HasOtherSites() && !loop.ring.IsRemote(name) && o.Connected != nil && o.Connected(name) {
		loop.overruled[name] = true
	}
	return loop.overruled[name]
}

// endOverruling believes memberlist about the members whose connections have failed meanwhile, and
// reports whether there are any.
func (loop *stateLoop) endOverruling() (changed bool) {
	for name := range loop.overruled {
		if !loop.g.opts.Connected(name) {
			delete(loop.overruled, name)
			loop.logLiveness(name, true)
			changed = true
		}
	}
	return changed
}
