package gossip

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/ring"
)

// Change is a change of membership that an operator requests.
type Change struct {
	Kind   ring.Kind // Leave, Remove, Replace, Set or Stay
	Name   string    // the member that it is about
	To     string    // Replace: its successor; the same as Name: cancel the replacement
	Weight int       // Set; 0: as it is
	Zone   *string   // Set; nil: as it is
	W      int       // how many owners acknowledge a write
	Bytes  uint64    // Replace: as in the event
	Rewind bool      // Set: as in the event
	// Force makes the change even if fewer than N members are left, acknowledged writes may be
	// lost, or a disk would be full.
	Force bool
}

// RefusedError says why a change was not made.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return e.Reason }

func refuse(format string, args ...any) error { return &RefusedError{fmt.Sprintf(format, args...)} }

// Change adds the event of a change, and returns when the event is on this node's disk; the
// members then move the data. It fails with a *RefusedError if the change would do harm or
// makes no sense, and with the errors of [Gossip.Add].
func (g *Gossip) Change(c Change) error {
	return g.change(c, func(loop *stateLoop, e ring.Event) error {
		if e.Kind == ring.Stay {
			return loop.stay(e)
		}
		return loop.add(e)
	})
}

// PlanChange is a dry run: it returns the event that [Gossip.Change] would add, or the same
// errors.
func (g *Gossip) PlanChange(c Change) (planned ring.Event, err error) {
	err = g.change(c, func(_ *stateLoop, e ring.Event) error { planned = e; return nil })
	return planned, err
}

func (g *Gossip) change(c Change, do func(*stateLoop, ring.Event) error) error {
	return g.onLoop(func(loop *stateLoop) error {
		if loop.history == nil {
			return ErrNotJoined
		}
		e := ring.Event{Kind: c.Kind, Name: c.Name, By: loop.g.self.Actor}
		if err := loop.checkChange(&c, &e); err != nil {
			return err
		}
		if e.Kind == ring.Leave && len(loop.ring.Confirming(e.Name)) > 0 {
			// No handover may go on waiting for it: it may leave because its disk is too full to confirm.
			m, _ := loop.ring.Member(e.Name)
			e.Down = append(e.Down, m.Actor)
		}
		return do(loop, e)
	})
}

// checkChange refuses a change, or completes its event.
func (loop *stateLoop) checkChange(c *Change, e *ring.Event) error {
	v := loop.g.View()
	m, ok := loop.ring.Member(c.Name)
	names := loop.ring.Names()
	if loop.ring.IsRemote(c.Name) {
		return refuse("%s is in site %s: ask a node of that site", c.Name, loop.ring.SiteOf(c.Name).Site())
	}
	if !ok {
		return refuse("%s is no member of this cluster: these are %s", c.Name, strings.Join(names, ", "))
	}
	if c.Kind == ring.Stay {
		return loop.checkStay(c, e, v, m)
	}
	if m.Leaving && c.Kind == ring.Leave { // a repeated Leave skips the members that are down by now
		loop.addPreconditions(c, e, v)
		return nil
	}
	if m.Leaving && c.Kind != ring.Remove {
		return refuse("%s is leaving already", c.Name)
	}
	if m.Successor != "" && c.Kind == ring.Leave {
		return refuse("%s is to take the place of %s: start it, or cancel that first, with replace %s --cancel", m.Successor, c.Name, c.Name)
	}
	switch c.Kind {
	case ring.Leave:
		loop.addPreconditions(c, e, v)
		if err := loop.checkEnoughStay(c, v); err != nil {
			return err
		}
		return loop.checkReceiversUp(c, e, v)
	case ring.Remove:
		loop.addPreconditions(c, e, v)
		return loop.checkRemove(c, v, m)
	case ring.Replace:
		return loop.checkReplace(c, e, m)
	case ring.Set:
		e.Weight, e.Zone, e.Rewind = m.Weight, m.Zone, c.Rewind
		if c.Weight != 0 {
			e.Weight = c.Weight
		}
		if c.Zone != nil {
			e.Zone = *c.Zone
		}
		if e.Weight == m.Weight && e.Zone == m.Zone {
			return refuse("%s has weight %d and zone %q already", c.Name, m.Weight, m.Zone)
		}
		if e.Weight < 1 || e.Weight > ring.MaxWeight {
			return refuse("the weight is %d, must be 1 to %d", e.Weight, ring.MaxWeight)
		}
	}
	return nil
}

// addPreconditions records in the event which members are down, and how many have to stay. The
// event has to carry this, because another member may be making a concurrent change.
func (loop *stateLoop) addPreconditions(c *Change, e *ring.Event, v *View) {
	if !c.Force {
		e.MinMembers = v.Ring.Config().N
	}
	for _, m := range downMembers(v, c.Name) {
		e.Down = append(e.Down, m.Actor)
	}
}

// downMembers returns the members that are down and not leaving, except one.
func downMembers(v *View, but string) []ring.Member {
	return slices.DeleteFunc(slices.Clone(v.Ring.Members()), func(m ring.Member) bool {
		return v.Alive[m.Name] || m.Leaving || m.Name == but
	})
}

// checkEnoughStay refuses a change that leaves too few members.
func (loop *stateLoop) checkEnoughStay(c *Change, v *View) error {
	left, n := v.Ring.Staying()-1, v.Ring.Config().N
	switch {
	case left == 0 && v.Ring.HasOtherSites():
		return refuse("%s is the last member of its site: ask a node of another site to remove that, with dynaring cluster site remove %s", c.Name, v.Ring.Site())
	case left == 0:
		return refuse("%s is the last member: to give the cluster up, stop it", c.Name)
	case left < n && !c.Force:
		return refuse("without %s there are %d members, and the cluster keeps %d copies of every key: add a node first, or use --force", c.Name, left, n)
	}
	return nil
}

// checkReceiversUp refuses a Leave that would have to wait for members that are down.
func (loop *stateLoop) checkReceiversUp(c *Change, e *ring.Event, v *View) error {
	n := v.Ring.Config().N
	if up := v.Ring.Staying() - 1 - len(e.Down); len(e.Down) == 0 || up >= n || c.Force {
		return nil
	}
	var down []string
	for _, m := range downMembers(v, c.Name) {
		down = append(down, m.Name)
	}
	return refuse("%s would have to wait for %s, down now: without them fewer than %d members are left to take over its slots. Start them again first, or add a node; with --force it waits",
		c.Name, strings.Join(down, ", "), n)
}

func (loop *stateLoop) checkRemove(c *Change, v *View, m ring.Member) error {
	if c.Name == loop.g.self.Name {
		return refuse("%s cannot remove itself: use leave", c.Name)
	}
	if v.Alive[c.Name] {
		return refuse("%s is alive, or was a few seconds ago: use leave, which loses nothing; if it has just died, try again in ten seconds", c.Name)
	}
	if slots := v.Ring.SlotsOnlyOn(c.Name, c.W); slots > 0 && !c.Force {
		// Waiting does not help here: the others cannot go on without this member.
		return refuse("%s may have the only copies of acknowledged writes, in %d slots: start it again, and they are safe. If its disk is lost, so are they: repeat the command with --force, which gives them up", c.Name, slots)
	}
	if m.Leaving {
		return nil
	}
	if others := downMembers(v, c.Name); len(others) > 0 && !c.Force && v.Ring.Staying()-1 <= v.Ring.Config().N {
		return refuse("%s is down as well, and no node is left to replace it: keys that both store could not be read until it is back. Start one of the two first; or, if both are gone for good, use --force for one after the other", others[0].Name)
	}
	return loop.checkEnoughStay(c, v)
}

func (loop *stateLoop) checkReplace(c *Change, e *ring.Event, m ring.Member) error {
	member := loop.ring.SiteOf(c.To) != nil
	switch e.To = c.To; {
	case c.To == "" || len(c.To) > ring.MaxName:
		return refuse("the name of the new node must have 1 to %d bytes", ring.MaxName)
	case c.To == c.Name && m.Successor != "": // an earlier replace is cancelled
	case c.To == c.Name:
		return refuse("no replacement of %s is pending. If its disk is lost, it needs none: start it with an empty --data-dir and --join", c.Name)
	case member:
		return refuse("%s is a member already: name a node that is new, and start it then; or have %s leave", c.To, c.Name)
	default:
		e.Bytes = c.Bytes
	}
	return nil
}
