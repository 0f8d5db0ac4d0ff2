package health

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// Condition is what /health and /ready say of a node, as JSON.
type Condition struct {
	Node   string            `json:"node"`
	Status string            `json:"status"`           // ok, or a word for why the node cannot serve
	Reason string            `json:"reason,omitempty"` // the same as a sentence
	Apart  map[string]string `json:"apart,omitempty"`  // members of incompatible releases; other clusters

	minor      bool // it lacks only a quorum for a few slots: see [route.ShortageError.Minor]
	lacksSpace bool // it reads and deletes, and no node could do more: see [route.ShortageError.LacksSpace]
}

// Err returns why the node cannot serve, nil if it can.
func (c Condition) Err() error {
	if c.Status == conditionOK {
		return nil
	}
	return errors.New(c.Reason)
}

// The values of Condition.Status.
const (
	conditionOK           = "ok"
	conditionLoading      = "loading"
	conditionStopping     = "stopping"
	conditionFailed       = "failed"
	conditionFull         = "disk-full"
	conditionStalled      = "stalled"
	conditionEjected      = "ejected"
	conditionIncompatible = "apart"
	conditionSecret       = "secret"
	conditionNoQuorum     = "noquorum"
	conditionTakingOver   = "taking-over"
	conditionLeaving      = "leaving"
	conditionCatchingUp   = "catching-up"
)

// OK is the Condition.Status of a node that can serve every key.
const OK = conditionOK

// IsLoading reports whether a Condition.Status is that of a node that does not serve yet.
func IsLoading(status string) bool { return status == conditionLoading }

// IsEnding reports whether a Condition.Status is that of a node that stops or has failed. It hides all other conditions.
func IsEnding(status string) bool { return status == conditionStopping || status == conditionFailed }

// DiskFull is the Condition.Status of a node that stores only what frees space.
const DiskFull = conditionFull

// Left is the Condition.Status of a node that has left the cluster, and waits to be stopped.
const Left = "left"

// Ejected is the Condition.Status of a node that fails in part (package outlier).
const Ejected = conditionEjected

// Stalled is the Condition.Status of a node whose disk has not answered for diskHangs. Unlike an ejection, that does not
// depend on the other members.
const Stalled = conditionStalled

// diskHangs is longer than a busy disk takes, which is a second or two.
const diskHangs = 5 * time.Second

// Phase records whether a node has begun to serve clients, and whether it is stopping.
type Phase struct {
	Serving, Stopping atomic.Bool
	Preloading        atomic.Bool // the node waits until the founder has loaded Redis's files
	askedIfReady      atomic.Pointer[time.Time]
}

// maxProbePeriod is longer than the usual time between two readiness probes.
const maxProbePeriod = 30 * time.Second

// HasLoadBalancer reports whether the node's readiness is being probed. New clients can then arrive for some
// seconds after it has ceased to be ready.
func (p *Phase) HasLoadBalancer() bool {
	asked := p.askedIfReady.Load()
	return asked != nil && time.Since(*asked) < maxProbePeriod
}

// Checker determines a node's [Condition] from its components.
type Checker struct {
	Mesh        *mesh.Mesh
	Store       *storage.Store
	Coordinator *coordinator.Coordinator
	Phase       *Phase
	// Draining reports whether the node has left the cluster and only waits for its clients.
	Draining func() bool
	Users    func() (*acl.Users, login.State)
	// HasSettings reports whether the node has learnt the cluster's settings.
	HasSettings func() bool
	Join        []string // the addresses of --join
	// FoundsItself: the node has --first-nodes, which are started together.
	FoundsItself bool
	Dial         func(ctx context.Context, addr string) (net.Conn, error)
}

// Condition returns whether the node can serve clients, and if not, why. It uses only local
// state: it asks no other node and writes nothing.
func (h *Checker) Condition() Condition {
	incompatible := h.Mesh.Incompatible()
	c := Condition{Node: h.Mesh.Self, Status: conditionOK, Apart: h.Mesh.OtherClusters()}
	maps.Copy(c.Apart, incompatible)
	not := func(status, reason string) Condition {
		c.Status, c.Reason = status, reason
		return c
	}
	isRemote := h.Mesh.View().Ring.IsRemote // a site serves without the others
	maps.DeleteFunc(incompatible, func(name, _ string) bool { return isRemote(name) })
	otherSecret := slices.DeleteFunc(h.Mesh.WithOtherSecret(), isRemote)
	_, users := h.Users()
	err := h.Store.WriteError()
	stall, cause := h.Store.Stall()
	ejection := h.Mesh.Outliers.Own().Reason
	short := h.Coordinator.Shortage()
	shortage, _ := errors.AsType[*route.ShortageError](short)
	lacksSpace := shortage != nil && shortage.LacksSpace && !h.Draining()
	switch {
	case errors.Is(err, storage.ErrFailed):
		return not(conditionFailed, err.Error())
	case h.Phase.Stopping.Load():
		return not(conditionStopping, "the node is shutting down")
	case errors.Is(short, ring.ErrLoading):
		return not(conditionLoading, h.Mesh.LoadingError().Error())
	case !h.Phase.Serving.Load():
		return not(conditionLoading, "the node has started and is about to take commands")
	case h.Phase.Preloading.Load():
		return not(conditionLoading, "the node waits until the node that created the cluster has loaded its data")
	case len(incompatible) > 0 && !h.Mesh.AnyPeerUp():
		return not(conditionIncompatible, strings.Join(slices.Sorted(maps.Values(incompatible)), "; "))
	case len(otherSecret) > 0 && !h.Mesh.AnyPeerUp():
		return not(conditionSecret, fmt.Sprintf("%s has another --cluster-secret than %s, or none: restart it with their secret", h.Mesh.Self, strings.Join(otherSecret, ", ")))
	case users == login.Loading:
		return not(conditionLoading, "the node has not received the cluster's users from the other members yet")
	case !h.HasSettings():
		return not(conditionLoading, "the node has not received the cluster's settings from the other members yet")
	case err != nil:
		c.lacksSpace = lacksSpace
		return not(conditionFull, err.Error())
	case stall >= diskHangs:
		return not(conditionStalled, fmt.Sprintf("%s has waited for its storage for %v, because %s", c.Node, stall.Round(time.Second), cause))
	case ejection != "":
		return not(conditionEjected, fmt.Sprintf("%s is ejected, and the others lead its slots, because %s", c.Node, ejection))
	case shortage != nil:
		c.minor, c.lacksSpace = shortage.Minor && !h.Draining(), lacksSpace
		if shortage.Transient {
			return not(conditionTakingOver, short.Error())
		}
		return not(conditionNoQuorum, short.Error())
	case h.Draining():
		return not(conditionLeaving, "the node has left the cluster, and stops once its clients have disconnected")
	}
	return c
}

// Serves reports whether the node is of use to clients. A few lost slots must not take all nodes out of their load balancer.
func (c Condition) Serves() bool { return c.Status == conditionOK || c.minor }

// Healthy reports whether a restart would not help, which holds unless the disk has failed.
func (c Condition) Healthy() bool { return c.Status != conditionFailed }

// Rebalancing reports whether the node only waits, for a moment, for slots to change their owners.
func (c Condition) Rebalancing() bool { return c.Status == conditionTakingOver }

// ServesInPart reports whether the node runs, but is ejected, or lacks disk space or a quorum for some slots.
func (c Condition) ServesInPart() bool {
	return c.Status == conditionFull || c.Status == conditionNoQuorum || c.Status == conditionEjected
}

// CatchingUp returns the condition of a node that can serve, but on which a rolling restart must
// still wait.
func (c Condition) CatchingUp(reason string) Condition {
	c.Status, c.Reason = conditionCatchingUp, reason
	return c
}

// Loading returns the condition of a node that cannot open its data directory yet.
func Loading(node, reason string) Condition {
	return Condition{Node: node, Status: conditionLoading, Reason: reason}
}

// Ready returns the node's condition, and whether a load balancer may send it clients.
func (h *Checker) Ready(ctx context.Context) (Condition, bool) {
	h.Phase.askedIfReady.Store(new(time.Now()))
	c := h.Condition()
	return c, c.Serves() || c.lacksSpace || h.waitsForFirstStarts(ctx, c.Status)
}

// waitsForFirstStarts reports whether the node lacks only members that have not been started
// yet. Such a node must report ready: a StatefulSet starts each node only when the previous one
// is ready, so the missing members would never come. Clients lose nothing, as no other node
// could serve them. Once this node has connected to a member, losing that member counts as an
// outage.
func (h *Checker) waitsForFirstStarts(ctx context.Context, status string) bool {
	if status == conditionLoading && h.Mesh.View().Ring == nil && !h.FoundsItself {
		// The node is one of the initial members if --join names it too.
		seen := h.probeAll(ctx, h.Join)
		return seen[present] > 0 && seen[absent] > 0 && seen[unknown] == 0
	}
	if status != conditionNoQuorum {
		return false
	}
	var missing []string
	for _, s := range h.Mesh.Peers.Stats() {
		if s.Accepted || s.Class != peer.Foreground || h.Mesh.Peers.Up(s.Name) || h.Mesh.View().Ring.IsRemote(s.Name) {
			continue
		}
		if s.EverConnected {
			return false
		}
		missing = append(missing, s.Addr)
	}
	return len(missing) > 0 && h.probeAll(ctx, missing)[absent] == len(missing)
}

// probeTimeout bounds the attempts to find out who listens at some addresses.
const probeTimeout = 500 * time.Millisecond

// presence is the result of probing an address.
type presence int

const (
	unknown presence = iota // no answer: the network may be partitioned
	absent                  // connection refused, or no such host
	present
)

// probeAll probes addresses concurrently, and counts the results.
func (h *Checker) probeAll(ctx context.Context, addrs []string) map[presence]int {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	answers := make(chan presence)
	for _, addr := range addrs {
		go func() { answers <- h.probe(ctx, addr) }()
	}
	seen := map[presence]int{}
	for range addrs {
		seen[<-answers]++
	}
	return seen
}

func (h *Checker) probe(ctx context.Context, addr string) presence {
	conn, err := h.Dial(ctx, addr)
	var dns *net.DNSError
	switch {
	case err == nil:
		conn.Close()
		return present
	case errors.Is(err, syscall.ECONNREFUSED), errors.As(err, &dns) && dns.IsNotFound:
		return absent
	}
	return unknown
}
