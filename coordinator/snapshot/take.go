package snapshot

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

const (
	// TakeTimeout is the time after which Take begins no further try.
	TakeTimeout = 20 * time.Second
	// absenceGrace is how long Take insists on a member that does not answer: it may only be late.
	absenceGrace = 2 * time.Second
	// The wait between two tries doubles from minBackoff to maxBackoff, plus jitter. It lets the
	// clients catch up that a failed pause has delayed.
	minBackoff = 250 * time.Millisecond
	maxBackoff = 2 * time.Second
	// callTimeout bounds the wait for a member's answer.
	callTimeout = prepareTimeout + MaxPause
	// renewInterval is how often KeepAlive renews the leases.
	renewInterval = Lease / 6
)

var (
	errOldRelease = errors.New("it runs the previous release")
	errPauseOver  = errors.New("its pause ended before all members had paused: a node or the network is slow")
)

// Snapshot is the organiser's handle on a snapshot. It must be released.
type Snapshot struct {
	ID   ID
	Ring *ring.Ring // the organiser's
	Time time.Time  // the cluster time during the pause
	// Members hold the snapshot, and Missing are all others. Both are sorted by name.
	Members []string
	Missing []Absence

	service *Service
}

// Take takes a snapshot of all members or, if some do not answer or are too old, of the others. It fails
// with a *NoQuorumError if those lack the read quorum of a slot, and with ErrTooMany. Whatever else
// goes wrong, it tries again until TakeTimeout.
func (s *Service) Take(ctx context.Context) (*Snapshot, error) {
	began := time.Now()
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		snap := &Snapshot{ID: ID(rand.Uint64()), Ring: s.router.Ring(), service: s}
		if len(snap.Ring.Members()) == 0 {
			return nil, route.ErrLoading
		}
		err := snap.try(ctx, time.Since(began) >= absenceGrace)
		if err == nil {
			return snap, nil
		}
		snap.Release()
		if isFinal(err) {
			return nil, err
		}
		if time.Since(began) >= TakeTimeout {
			return nil, fmt.Errorf("the members could not pause together within %v: %w", TakeTimeout, err)
		}
		select {
		case <-time.After(backoff + rand.N(backoff/2)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// isFinal reports whether another try is pointless after err.
func isFinal(err error) bool {
	_, noQuorum := errors.AsType[*NoQuorumError](err)
	return noQuorum || errors.Is(err, ErrTooMany) || errors.Is(err, errStopping)
}

// try runs the three steps once. skipSilent lets it leave out members that do not answer.
func (s *Snapshot) try(ctx context.Context, skipSilent bool) error {
	if err := s.prepareMembers(ctx, skipSilent); err != nil {
		return err
	}
	readQuorum := func(width int) int { return s.service.router.ReadQuorum(0, width) }
	if short := slotsWithoutQuorum(s.Ring, s.Missing, readQuorum); len(short) > 0 {
		return &NoQuorumError{Slots: short, Missing: s.Missing}
	}
	if err := s.runStep(ctx, message{step: stepPause, id: s.ID, members: s.Ring.Names()}); err != nil {
		return err
	}
	s.Time = s.service.now()
	return s.runStep(ctx, message{step: stepResume, id: s.ID})
}

// prepareMembers runs stepPrepare, and sorts the members into Members and Missing. It prepares the first
// member before the others, so that concurrent organisers queue there and do not deadlock.
func (s *Snapshot) prepareMembers(ctx context.Context, skipSilent bool) error {
	for left := s.Ring.Names(); len(left) > 0; {
		names := left
		if len(s.Members) == 0 {
			names = left[:1]
		}
		left = left[len(names):]
		answers := make([]error, len(names))
		s.askMembers(ctx, names, message{step: stepPrepare, id: s.ID}, func(i int, err error) (stop bool) {
			answers[i] = err
			return false
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		for i, err := range answers {
			switch name := names[i]; {
			case err == nil:
				s.Members = append(s.Members, name)
			case errors.Is(err, errOldRelease):
				s.Missing = append(s.Missing, Absence{name, err.Error()})
			case skipSilent && isSilence(err):
				s.Missing = append(s.Missing, Absence{name, "it does not answer"})
				s.notifyMembers(names[i:i+1], stepRelease)
			default:
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// isSilence reports whether a call has failed because its member is down, stopping or cut off.
func isSilence(err error) bool {
	return errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrLost) || errors.Is(err, peer.ErrTimeout)
}

// runStep returns when all members have done a step, or as soon as one has failed to.
func (s *Snapshot) runStep(ctx context.Context, m message) (failure error) {
	s.askMembers(ctx, s.Members, m, func(i int, err error) (stop bool) {
		if errors.Is(err, ErrExpired) && m.step == stepResume {
			err = errPauseOver
		}
		if err != nil {
			failure = fmt.Errorf("%s: %w", s.Members[i], err)
		}
		return err != nil
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return failure
}

// askMembers sends m to members, and passes each one's outcome to answer, unless answer stops it or ctx
// ends.
func (s *Snapshot) askMembers(ctx context.Context, names []string, m message, answer func(i int, err error) (stop bool)) {
	router := s.service.router
	quorum.Gather(ctx, quorum.Round[struct{}]{
		Nodes: names,
		Up:    func(name string) bool { return name == router.Self() || router.Peers().Up(name) },
		Ask: func(i int, done func(struct{}, error)) {
			s.service.callMember(names[i], m, func(err error) { done(struct{}{}, err) })
		},
		Answer: func(i int, _ struct{}, err error) bool { return answer(i, err) },
	})
}

// notifyMembers sends a step to members, and does not wait. If the message is lost, a lease expires.
func (s *Snapshot) notifyMembers(names []string, what step) {
	for _, name := range names {
		s.service.callMember(name, message{step: what, id: s.ID}, func(error) {})
	}
}

// KeepAlive renews the members' leases until ctx ends. A member that has lost the snapshot says so to
// its readers.
func (s *Snapshot) KeepAlive(ctx context.Context) {
	tick := time.NewTicker(renewInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.notifyMembers(s.Members, stepRenew)
		case <-ctx.Done():
			return
		}
	}
}

// Release frees the snapshot on all members. It does not wait, and may be called again.
func (s *Snapshot) Release() { s.notifyMembers(s.Ring.Names(), stepRelease) }

// callMember sends m to a member, which may be this node. It never blocks, and done must not.
func (s *Service) callMember(name string, m message, done func(error)) {
	switch peers := s.router.Peers(); {
	case name == s.router.Self():
		s.handleRequest(request{m, done})
	case peers.Up(name) && !peers.Speaks(name, wire.VersionSnapshot):
		done(errOldRelease)
	default:
		deadline := time.Now().Add(callTimeout)
		peers.Call(name, peer.Foreground, wire.KindSnapshot, m.encode(), deadline, func(r peer.Reply) { done(decodeError(r.Err)) })
	}
}
