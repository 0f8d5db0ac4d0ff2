package command

import (
	"fmt"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// Gate is the version gate: during a rolling upgrade, a feature is refused until all members speak
// the version that introduced it. Its methods must not block.
type Gate interface {
	// Upgraded reports whether all members speak a version.
	Upgraded(v peer.Version) bool
	// Require is called before data is stored that only nodes of version v can hold. From then
	// on, no older node can join.
	Require(v peer.Version)
}

// Upgraded reports whether all members speak a version.
func (env *Env) Upgraded(v peer.Version) bool { return env.Gate == nil || env.Gate.Upgraded(v) }

// MayStore reports whether all members speak a version, and if so keeps older nodes from joining.
func (env *Env) MayStore(v peer.Version) bool {
	ok := env.Upgraded(v)
	if ok && env.Gate != nil {
		env.Gate.Require(v)
	}
	return ok
}

// AnnouncesRedis70 reports whether clients are told that this is Redis 7.0. Replies then lack the
// fields that later releases have added, since some clients refuse fields that they do not know.
func (env *Env) AnnouncesRedis70() bool {
	return !env.Upgraded(peer.VersionNewerCommands) || env.Redis70 != nil && env.Redis70()
}

// CheckUpgraded refuses a command or option, named by what, while any member speaks a version
// before v: that member may lead the key's slot, and could not run it.
func (env *Env) CheckUpgraded(v peer.Version, what string) error {
	if env.Upgraded(v) {
		return nil
	}
	return errNotUpgraded(what)
}

// RequireUpgraded is CheckUpgraded for what stores data that older nodes cannot hold. If it
// succeeds, no older node can join any more.
func (env *Env) RequireUpgraded(v peer.Version, what string) error {
	if env.MayStore(v) {
		return nil
	}
	return errNotUpgraded(what)
}

func errNotUpgraded(what string) Fault {
	return Fault("ERR " + what + " is refused until all nodes of the cluster run this release: upgrade the others first")
}

// checkNames refuses an element name that is longer than a key while any member speaks version
// 3, which cannot store it.
func (env *Env) checkNames(e *version.Edit) error {
	for i := range e.Changes {
		if n := len(e.Changes[i].Name); n > env.MaxKey && !env.MayStore(peer.VersionLongNames) {
			return Fault(fmt.Sprintf("ERR %s of %d bytes is longer than the limit of %d bytes (--max-key), "+
				"which holds until all nodes of the cluster run this release: upgrade the others first", ElementNoun(e.Kind), n, env.MaxKey))
		}
	}
	return nil
}

// checkFieldExpiries refuses an expiry of a field while any member could not store it.
func (env *Env) checkFieldExpiries(e *version.Edit) error {
	if setsFieldExpiry(e) && !env.MayStore(peer.VersionFieldExpiry) {
		return errNotUpgraded("a field that expires")
	}
	return nil
}

func setsFieldExpiry(e *version.Edit) bool {
	for i := range e.Changes {
		if e.Changes[i].Expiry != 0 {
			return true
		}
	}
	return false
}

// ShortCursors reports whether this node hands out 32-bit scan cursors, which it does once
// every member can continue them. A node that mistakes a short cursor for a long one goes back
// in the scan: it repeats elements, but misses none.
func (env *Env) ShortCursors() bool { return env.Upgraded(peer.VersionShortCursors) }
