package clusterconfig

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/ring/paxos/register"
	"github.com/dynaring/dynaring/ring/peer"
)

// One node that takes a strict key for an ordinary one voids the guarantee. So no node has strict-prefixes
// of its own, and a node coordinates nothing before it has learnt the cluster's. It needs no quorum for
// that: after the [Barrier], any informed member has them.

// refreshStrictPrefixes puts the register's strict-prefixes in force. mu is held.
func (t *Table) refreshStrictPrefixes(v register.Copy) {
	cluster, err := decode(v.Data)
	if err != nil {
		return // refresh reports it
	}
	value, set := cluster[strict.ParameterName]
	if prefixes, _ := strict.Parse(value); !prefixes.Equal(t.opt.Strict.Prefixes()) { // decode has checked them
		t.opt.Strict.Set(prefixes)
		t.opt.Logger.Info("the cluster's strict keys", strict.ParameterName, prefixes.String())
	}
	awaitsSeed := !set && t.file[strict.ParameterName] != "" && !t.strictLine.isTried
	if (!v.Uninformed || v.HasHeard) && !awaitsSeed && !t.isLearntClosed() {
		close(t.learnt)
	}
}

// Learnt returns a channel that is closed once the node knows which keys are strict.
func (t *Table) Learnt() <-chan struct{} { return t.learnt }

// IsLearnt reports whether the node knows which keys are strict. Once true, it stays so.
func (t *Table) IsLearnt() bool {
	if t.isLearntClosed() {
		return true
	}
	t.mu.Lock()
	hasLine := t.file[strict.ParameterName] != ""
	t.mu.Unlock()
	return !hasLine && t.opt.Mesh.View().Ring != nil && t.Register.IsFounder() // it serves from the moment that it has joined
}

func (t *Table) isLearntClosed() bool {
	select {
	case <-t.learnt:
		return true
	default:
		return false
	}
}

// checkStrictChange returns a [command.Fault] if changes have strict-prefixes that the cluster could not enforce.
func (t *Table) checkStrictChange(changes maxdata.Parameters) error {
	value, set := changes[strict.ParameterName]
	if !set {
		return nil
	}
	if err := t.opt.CheckHomes(); err != nil && value != "" {
		return command.Fault("ERR " + strict.ParameterName + " is refused: " + err.Error())
	}
	env := command.Env{Gate: t.opt.Gate}
	return env.RequireUpgraded(peer.VersionStrictKeys, strict.ParameterName)
}
