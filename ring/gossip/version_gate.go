package gossip

import "context"

// raiseRequiredVersion is gossip's half of the version gate. It raises [Meta.Oldest] of this node to
// [Options.RequiredVersion], or to the highest Oldest of any member, so the requirement spreads
// and is persisted with the members' metadata. A joining node that cannot speak that version
// gives up ([Options.CheckCompatible]). Existing members never check, so they keep running.
func (j *joiner) raiseRequiredVersion() {
	self, oldest := j.g.opts.Self, uint8(0)
	if j.g.opts.RequiredVersion != nil {
		oldest = j.g.opts.RequiredVersion()
	}
	v := j.g.View()
	if oldest = min(max(oldest, v.RequiredVersion()), self.Newest); oldest <= v.Members[self.Name].Oldest {
		return
	}
	if err := j.g.onLoop(func(loop *stateLoop) error {
		loop.g.self.Oldest = max(loop.g.self.Oldest, oldest)
		return loop.publishSelf()
	}); err != nil {
		j.g.log.Debug("cannot announce the required protocol version", "err", err)
		return
	}
	j.g.log.Info("the cluster now requires a newer protocol version: nodes of older releases can no longer join", "version", oldest)
}

// announceRequiredVersion announces a new requirement at once, until ctx ends. An older node could
// join until the next check for lost members, which may take seconds.
func (j *joiner) announceRequiredVersion(ctx context.Context) {
	for {
		select {
		case <-j.g.opts.RequiredVersionRaised:
			j.raiseRequiredVersion()
			j.announce()
		case <-ctx.Done():
			return
		}
	}
}

// RequiredVersion returns the highest version that some member requires of new ones.
func (v *View) RequiredVersion() (version uint8) {
	for _, m := range v.Members {
		version = max(version, m.Oldest)
	}
	return version
}

// Speaks reports whether every member, by its last known metadata, understands this version
// of the protocol between nodes. Gossip reaches all members. So a new kind of event, or a
// new format, may only be gossiped once all of them speak its version.
func (v *View) Speaks(version uint8) bool {
	for _, m := range v.Ring.Everyone() {
		if max(v.Members[m.Name].Newest, 1) < version {
			return false
		}
	}
	return true
}
