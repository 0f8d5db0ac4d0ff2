package command

import "github.com/dynaring/dynaring/ring/peer"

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
	return Fault("ERR " + what + " is refused until all nodes of the cluster run this release without --compatible-with: upgrade the others first")
}
