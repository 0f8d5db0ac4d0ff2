package gossip

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// Errors of New, Run and Add. They are wrapped with the details.
var (
	// ErrSecretNeeded: gossip would listen beyond loopback without a secret.
	ErrSecretNeeded = errors.New("a cluster secret is needed")
	// ErrNotRunning: Add or Merge outside of Run.
	ErrNotRunning = errors.New("gossip is not running")
	// ErrNotJoined: Add before this node is a member.
	ErrNotJoined = errors.New("this node has not joined a cluster yet")
)

// Mismatch is one setting that was asked for and is not the cluster's.
type Mismatch struct {
	Flag    string // "--n"
	Cluster string // what the cluster was made with
	Asked   string
}

// MismatchError: the operator asked for other settings than those the cluster was made
// with. These never change, so the node must not start.
type MismatchError struct{ Fields []Mismatch }

func (e *MismatchError) Error() string {
	var has, asked, drop []string
	for _, f := range e.Fields {
		has = append(has, f.Flag+" "+f.Cluster)
		asked = append(asked, f.Flag+" "+f.Asked)
		drop = append(drop, f.Flag)
	}
	return fmt.Sprintf("the cluster was made with %s, this node was asked for %s: these are fixed when a cluster is made; start the node with %s, or without %s",
		strings.Join(has, " "), strings.Join(asked, " "), strings.Join(has, " "), strings.Join(drop, " "))
}

// NameTakenError: another node of the cluster has this node's name.
type NameTakenError struct {
	Name  string
	Actor uint64 // of the other node
	Addr  string // its gossip address; "" if the history names it: then this node was replaced
}

func (e *NameTakenError) Error() string {
	if e.Addr == "" {
		return fmt.Sprintf("the name %q has passed to another node of the cluster (actor %016x), and this data directory's place with it: start with an empty --data-dir, under another --name or once that node is stopped",
			e.Name, e.Actor)
	}
	return fmt.Sprintf("the name %q belongs to another node of the cluster at %s (actor %016x): start this node with another --name, or stop that one first",
		e.Name, e.Addr, e.Actor)
}

// RemovedError: this data directory's membership has ended. By is the member that issued the
// removal: the node itself, if it has left.
type RemovedError struct {
	Name, By string
	At       time.Time
}

// Left reports whether the node has left as it was asked to, and lost nothing.
func (e *RemovedError) Left() bool { return e.Name == e.By }

// HasLeft follows a node's name in its last message, when it has left the cluster.
const HasLeft = " has left the cluster"

// WasRemoved follows the name of a node in the message that says that another member has removed it.
const WasRemoved = " was removed from the cluster"

func (e *RemovedError) Error() string {
	if e.Left() {
		return fmt.Sprintf("%s"+HasLeft+", at %s: its data directory can no longer be used; to join again, as a new node, start it with an empty --data-dir",
			e.Name, e.At.UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("%s"+WasRemoved+", at %s by way of %s: the other nodes have taken over its slots; to join again, as a new node, start it with an empty --data-dir",
		e.Name, e.At.UTC().Format(time.RFC3339), e.By)
}

// RenamedError: the data directory is another member's.
type RenamedError struct{ Name, Was string }

func (e *RenamedError) Error() string {
	return fmt.Sprintf("this data directory belongs to the member %q, not to %q: start it with --name %s, or with an empty --data-dir",
		e.Was, e.Name, e.Was)
}

// newcomerError: a node that answered has not joined a cluster either.
type newcomerError struct {
	Name, Addr string
	sameName   bool // it has this node's name
}

func (e *newcomerError) Error() string {
	if e.sameName {
		return fmt.Sprintf("the node at %s is called %q too: give each node its own --name", e.Addr, e.Name)
	}
	return e.Name + " is new too"
}

// SecretError: a node has another cluster secret than this one.
type SecretError struct{ Addr string }

func (e *SecretError) Error() string {
	return fmt.Sprintf("the node at %s has another --cluster-secret than this one, or only one of them has any: start both with the same", e.Addr)
}

// PortError: a --join address is not a gossip port.
type PortError struct{ Addr, Speaks string }

func (e *PortError) Error() string {
	return fmt.Sprintf("%s is a port for %s: name the node's gossip port in --join, which is that of its --addr + 1000", e.Addr, e.Speaks)
}

// ForeignError: this node is a cluster of its own, and was started to be in another
// one. It matches [ring.ErrForeignCluster].
type ForeignError struct {
	Ours uint64
	ForeignCluster
	HasOurName bool // the other cluster has a member of this node's name
}

func (e *ForeignError) Error() string {
	if e.HasOurName {
		return fmt.Sprintf("the cluster %016x (%s) has a member of this node's name. So this node has lost its disk, and, as it was started without --join, has created a cluster of its own (%016x). "+
			"To take its place again, start it with --join %s and a new --data-dir; what was written to it since stays in the old one",
			e.Cluster, strings.Join(e.Nodes, ", "), e.Ours, strings.Join(e.addrs, ","))
	}
	return fmt.Sprintf("the data directory of this node belongs to a cluster of this node alone (%016x), and it has met the cluster %016x (%s). They never merge. "+
		"To take this node into that cluster, start it with --join and a new --data-dir; what was written to this node alone stays in the old one. "+
		"To keep the cluster of this node, start it without the other one's addresses in --join",
		e.Ours, e.Cluster, strings.Join(e.Nodes, ", "))
}

// Unwrap returns [ring.ErrForeignCluster].
func (e *ForeignError) Unwrap() error { return ring.ErrForeignCluster }

// NoMajorityError: too few of the nodes that --join lists can be asked. The others may have
// a cluster already, or be founding one.
type NoMajorityError struct {
	Of, Agreed, Enough int
	Silent             []string // addresses, with the reason
}

func (e *NoMajorityError) Error() string {
	text := fmt.Sprintf("no cluster was created: %d of the %d nodes in --join agreed, it takes %d", e.Agreed, e.Of, e.Enough)
	if len(e.Silent) > 0 {
		text += ". Start the others first, or correct --join: " + strings.Join(e.Silent, ", ")
	}
	return text
}

// FirstNodesError: the first nodes cannot found the cluster yet.
type FirstNodesError struct {
	Missing   []string // names that have not answered
	Conflicts []string // mistakes in the flags, as sentences
}

func (e *FirstNodesError) Error() string {
	reasons := e.Conflicts
	if len(e.Missing) > 0 {
		reasons = append([]string{"these first nodes are missing: " + strings.Join(e.Missing, ", ")}, reasons...)
	}
	return strings.Join(reasons, "; ")
}

// memberError: a node that was asked to found a cluster has one.
type memberError struct{ name, addr string }

func (e *memberError) Error() string {
	return fmt.Sprintf("there is a cluster already: %s at %s is a member", e.name, e.addr)
}

// SettingsConflictError: nodes that --join lists were started with other settings than this one.
type SettingsConflictError struct {
	Wanted string   // the settings of this node
	Nodes  []string // names and addresses
}

func (e *SettingsConflictError) Error() string {
	return fmt.Sprintf("no cluster was created: it would have %s, and other settings were given to %s. They never change, so start all nodes with the same",
		e.Wanted, strings.Join(e.Nodes, ", "))
}

// UnfinishedInitError: an earlier attempt to found a cluster was not finished, and this node now has
// other settings. Paxos may already have chosen that cluster, so it cannot be forgotten.
type UnfinishedInitError struct{ With string } // its settings

func (e *UnfinishedInitError) Error() string {
	return fmt.Sprintf("no cluster was created: an earlier init has begun one with %s. Start all nodes with these settings and run init again; or, if none of them has any data, start all with empty data directories", e.With)
}
