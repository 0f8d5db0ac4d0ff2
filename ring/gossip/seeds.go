package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// How a new node looks for its cluster, and how often it logs meanwhile.
const (
	seedMin         = 250 * time.Millisecond // between two rounds of all seeds, at first
	seedMax         = 2 * time.Second        // the longest backoff between two rounds
	nameGrace       = 10 * time.Second       // for a name to become free: a dead node is noticed earlier
	logAfter        = 2 * time.Second        // nothing is logged of a cluster that is found at once
	logChangedEvery = time.Minute            // between two log lines that differ
	logSameEvery    = 10 * time.Minute       // between two log lines that do not
	probeLimit      = time.Second            // for finding out what a port speaks
)

// startRounds is the number of seed rounds, about ten seconds, in which an apparent mistake in
// the flags stops the node. After that the cause is probably on the other node.
const startRounds = 8

// howToFound ends the message of a new node that knows of no cluster yet.
const howToFound = " If there is no cluster yet, create it, once, on any one node: dynaring cluster init -a "

// errNoAnswer: no member of any cluster has answered yet.
var errNoAnswer = errors.New("no member has answered")

// fatal marks an error of joining that a retry cannot fix.
type fatal struct{ error }

func (f fatal) Unwrap() error { return f.error }

// seedResult is the result of contacting one address.
type seedResult struct {
	addr string
	err  error
}

// seedFinder gets a new node into its cluster: the cluster of its seeds, one that expects the
// node and contacts it, or one that an operator or the first nodes found.
type seedFinder struct {
	*joiner
	began          time.Time
	rounds         int
	nameTakenSince time.Time // since when another node has this one's name
	notFounded     error     // why the first nodes have not founded the cluster, as of the last round
	logged         string
	loggedAt       time.Time
}

// run returns nil once this node is a member, or ctx has ended.
func (s *seedFinder) run(ctx context.Context) error {
	s.began = time.Now()
	group, ctx := errgroup.WithContext(ctx)
	ctx, cancel := context.WithCancel(ctx)
	group.Go(func() error {
		defer cancel()
		return s.askSeeds(ctx)
	})
	group.Go(func() error { return s.acceptOffers(ctx) })
	return group.Wait()
}

// acceptOffers handles unasked offers at once. A seed round could not: it may have to wait for
// a seed that does not answer.
func (s *seedFinder) acceptOffers(ctx context.Context) error {
	for {
		select {
		case <-s.delegate.offers:
		case <-ctx.Done():
			return nil
		}
		if s.checkAdmitted(ctx) != nil {
			continue // the offer may be meant for another node; if not, a seed round ends this one
		}
		var end fatal
		switch err := s.g.onLoop((*stateLoop).joinIfExpected); {
		case err == nil:
			s.announceJoined("")
			return nil
		case errors.As(err, &end):
			return end.error
		}
	}
}

// askSeeds runs seed rounds with backoff, until the node is a member.
func (s *seedFinder) askSeeds(ctx context.Context) error {
	for pause := seedMin; ctx.Err() == nil && s.g.View().Ring == nil; pause = min(2*pause, seedMax) {
		s.announce()
		states, err := s.seedRound(ctx)
		var end fatal
		switch {
		case ctx.Err() != nil || s.g.View().Ring != nil:
			continue
		case errors.As(err, &end):
			return end.error
		}
		if err := s.checkMisconfigured(states); err != nil {
			return err
		}
		// The round has met no member.
		if noMember := err == nil && s.nameTakenSince.IsZero(); noMember && len(s.g.opts.FirstNodes) > 0 {
			s.notFounded = s.founder.foundByItself(ctx)
			if errors.As(s.notFounded, &end) {
				return end.error
			}
			if s.g.View().Ring != nil {
				continue
			}
		}
		s.reportWaiting(states, err)
		next := time.NewTimer(jitter(pause))
		select {
		case <-next.C:
		case <-s.g.joined:
		case <-ctx.Done():
		}
		next.Stop()
	}
	if ctx.Err() == nil {
		s.announceJoined("") // it joined by an unasked offer, or founded the cluster
	}
	return nil
}

// seedRound contacts all seeds at once.
func (s *seedFinder) seedRound(ctx context.Context) (states []seedResult, err error) {
	if err := s.g.onLoop((*stateLoop).discardOffer); err != nil {
		return nil, err
	}
	_ = s.delegate.takeJoinErrors()
	for _, seed := range s.g.opts.Seeds {
		addrs, err := s.g.resolveAll(ctx, seed)
		if err != nil {
			states = append(states, seedResult{seed, err})
		}
		for _, addr := range addrs {
			if addr != s.delegate.listen {
				states = append(states, seedResult{addr: addr})
			}
		}
	}
	var group errgroup.Group
	group.SetLimit(reconnectFanout)
	for i := range states {
		if state := &states[i]; state.err == nil {
			group.Go(func() error { return s.askSeed(ctx, state) })
		}
	}
	err = group.Wait()
	outs := s.delegate.takeJoinErrors()
	for i := range states {
		if out := outs[states[i].addr]; out != nil {
			states[i].err = out
			delete(outs, states[i].addr)
		}
	}
	for addr, out := range outs { // of nodes that the seeds know
		states = append(states, seedResult{addr, out})
	}
	return slices.DeleteFunc(states, func(s seedResult) bool { return s.err == nil }), err
}

// askSeed exchanges all state with the node at an address, and joins its cluster. If the node
// cannot be reached, state says why. If it refuses this node, the delegate has the reason.
func (s *seedFinder) askSeed(ctx context.Context, state *seedResult) error {
	_, err := s.list.Join([]string{state.addr})
	if err == nil {
		if err := s.checkAdmitted(ctx); err != nil {
			return fatal{err}
		}
		if err = s.g.onLoop((*stateLoop).joinOffered); err == nil {
			s.announceJoined(state.addr)
		} else if err != errNoAnswer {
			return err
		}
		return nil
	}
	if !s.delegate.hasJoinError(state.addr) && s.g.View().Ring == nil {
		state.err = s.diagnose(state.addr, err)
	}
	return nil
}

// checkAdmitted asks one live member whether it would take this node's connections. A node that
// joined without that would own slots, and never get their data.
func (s *seedFinder) checkAdmitted(ctx context.Context) error {
	if s.g.opts.CheckAdmitted == nil || s.g.View().Ring != nil {
		return nil
	}
	if m, ok := s.delegate.lastMember(); ok {
		return s.g.opts.CheckAdmitted(ctx, m)
	}
	return nil
}

// announceJoined tells the cluster that this node is a member from now on.
func (s *seedFinder) announceJoined(addr string) {
	// The state loop may not have finished joining yet.
	if err := s.g.onLoop((*stateLoop).publishSelf); err != nil {
		s.g.log.Debug("cannot publish this node's metadata", "err", err)
	}
	s.announce()
	if addr != "" {
		if _, err := s.list.Join([]string{addr}); err != nil {
			s.g.log.Debug("cannot announce this node to its seed yet", "err", err)
		}
	}
}

// checkMisconfigured returns an error if waiting does not help, because the flags of this node
// or of the seeds are wrong. See startRounds.
func (s *seedFinder) checkMisconfigured(states []seedResult) error {
	s.rounds++
	fresh := s.rounds <= startRounds
	busy := false
	mistakes := 0
	var why error
	for _, state := range states {
		var end fatal
		var taken *NameTakenError
		var new *newcomerError
		var secret *SecretError
		var port *PortError
		switch {
		case errors.As(state.err, &end):
			return end.error
		case errors.As(state.err, &taken):
			busy, why = true, state.err
		case errors.As(state.err, &new) && new.sameName && fresh:
			return state.err
		case errors.As(state.err, &secret), errors.As(state.err, &port):
			mistakes, why = mistakes+1, state.err
		}
	}
	switch {
	case !busy:
		s.nameTakenSince = time.Time{}
	case s.nameTakenSince.IsZero():
		s.nameTakenSince = time.Now()
	case time.Since(s.nameTakenSince) > nameGrace:
		return why
	}
	if fresh && mistakes > 0 && mistakes == len(states) {
		return why
	}
	return nil
}

// reportWaiting stores what this node waits for, for Waiting to return, and logs it now and
// then.
func (s *seedFinder) reportWaiting(states []seedResult, err error) {
	text := s.describe(states, err)
	s.g.waiting.Store(&text)
	s.g.seedResults.Store(&states)
	since := time.Since(s.loggedAt)
	if time.Since(s.began) < logAfter || s.logged != "" && since < logChangedEvery || s.logged == text && since < logSameEvery {
		return
	}
	s.logged, s.loggedAt = text, time.Now()
	s.g.log.Warn(text)
}

func (s *seedFinder) describe(states []seedResult, err error) string {
	self := s.g.opts.Self
	if err != nil {
		return fmt.Sprintf("%s cannot join the cluster yet: %v", self.Name, err)
	}
	target := cmp.Or(self.Addr, self.TLSAddr+" --tls")
	if len(s.g.listed) == 0 && len(s.g.opts.FirstNodes) == 0 && !s.g.opts.Rejoins {
		return fmt.Sprintf("%s is new, and was started without --join. To take it into a cluster, or back into the one whose disk it has lost, "+
			"start it with --join and the addresses of the others. To create a cluster with it: dynaring cluster init -a %s", self.Name, target)
	}
	var seen []string
	for _, state := range states {
		if taken := (*NameTakenError)(nil); errors.As(state.err, &taken) { // there is a cluster
			return fmt.Sprintf("%s cannot join the cluster yet: %v", self.Name, taken)
		}
		seen = append(seen, fmt.Sprintf("%s (%v)", state.addr, state.err))
	}
	if len(seen) == 0 {
		seen = []string{"nobody else"}
	}
	switch asked := "Asked so far: " + strings.Join(seen, ", "); {
	case s.g.opts.Rejoins:
		return s.g.describeRejoining() + ". " + asked
	case len(s.g.opts.FirstNodes) > 0:
		return s.g.describeFirstNodes(fmt.Sprintf("%v. %s", cmp.Or(s.notFounded, errNoAnswer), asked))
	}
	return fmt.Sprintf("%s is new, and joins its cluster as soon as a member answers. Asked so far: %s."+
		howToFound+"%s", self.Name, strings.Join(seen, ", "), target)
}

// Waiting says what a new node waits for, and what can be done about it; "" once it is
// a member.
func (g *Gossip) Waiting() string {
	switch text := g.waiting.Load(); {
	case g.View().Ring != nil:
	case text != nil:
		return *text
	case g.opts.Rejoins:
		return g.describeRejoining()
	case len(g.opts.FirstNodes) > 0:
		return g.describeFirstNodes("it has not heard from them yet")
	}
	return ""
}

func (g *Gossip) describeRejoining() string {
	return g.opts.Self.Name + " waits for a member of its former cluster, and then joins it again"
}

func (g *Gossip) describeFirstNodes(why string) string {
	return fmt.Sprintf("%s is new, and waits for its cluster (%s): %s", g.opts.Self.Name, firstNodesFlag(g.opts.FirstNodes), why)
}

// diagnose finds out why the node at an address could not be asked.
func (s *seedFinder) diagnose(addr string, err error) error {
	c, dialErr := s.link.DialTimeout(addr, probeLimit)
	if dialErr != nil {
		return rootCause(dialErr)
	}
	defer c.Close()
	if speaks := sniffProtocol(c); speaks != "" {
		return &PortError{addr, speaks}
	}
	if isSecretError(err) {
		return &SecretError{addr}
	}
	text := strings.TrimSpace(err.Error())
	if last := strings.LastIndex(text, ": "); last >= 0 {
		text = text[last+2:]
	}
	return errors.New(text)
}

// sniffProtocol returns what a port that does not gossip is for, or "" if that is not known.
func sniffProtocol(c net.Conn) string {
	if c.SetDeadline(time.Now().Add(probeLimit)) != nil {
		return ""
	}
	if _, err := c.Write([]byte("PING\r\n\r\n")); err != nil {
		return ""
	}
	reply := make([]byte, 5)
	n, _ := c.Read(reply)
	switch {
	case n > 0 && (reply[0] == '+' || reply[0] == '-'):
		return "Redis clients"
	case string(reply[:n]) == "HTTP/":
		return "HTTP"
	case strings.HasPrefix(string(reply[:n]), "DYNp"): // package peer
		return "the data that nodes send each other"
	}
	return ""
}

// rootCause returns the innermost error, such as "connection refused".
func rootCause(err error) error {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err
		}
		err = inner
	}
}
