package sites

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// surveyEvery is the pause between two surveys, and surveyTimeout how long a member may take to answer.
	surveyEvery   = time.Second
	surveyTimeout = time.Second
	// maxRenewals is how many answers a survey renews. In a larger cluster, the members take turns.
	maxRenewals = 8
)

// Backlog is what a site may lack of one node's writes, or of those of several. Nodes send it to each
// other, so the JSON keys are part of the protocol.
type Backlog struct {
	Lag         time.Duration // the age of the oldest write that the site has not acknowledged
	Hints       int64         // cells
	HintBytes   int64
	Unsynced    int           // slots that have changed since they were last compared
	UnsyncedFor time.Duration // at most so long ago
	Resyncing   bool          // not all slots have been compared since the site has come back
	Reached     bool          // some member of the site is up
	Refusing    bool          // it does not store this node's hints, as when its disks are full

	// These are about one node, and are not added up.
	Gap          Gap
	GapOpenFor   time.Duration // 0 once it is closed
	GapClosedFor time.Duration // 0 while it is open
}

func (b *Backlog) add(o Backlog) {
	b.Lag, b.Hints, b.HintBytes, b.Unsynced = max(b.Lag, o.Lag), b.Hints+o.Hints, b.HintBytes+o.HintBytes, b.Unsynced+o.Unsynced
	b.UnsyncedFor = max(b.UnsyncedFor, o.UnsyncedFor)
	b.Resyncing, b.Reached, b.Refusing = b.Resyncing || o.Resyncing, b.Reached || o.Reached, b.Refusing || o.Refusing
}

// survey is what the members that are up have last answered. It is immutable.
type survey struct {
	backlogs  map[string]map[string]Backlog // by member and site; only of those that have answered
	roundTrip map[string]time.Duration      // by member
	age       map[string]time.Duration      // by member: by how much its answer is older than the survey
	began     time.Time
	sent      map[string]uint64 // by site: bytes from this node's peer connections, since its start
}

func newSurvey(began time.Time) *survey {
	return &survey{began: began, backlogs: map[string]map[string]Backlog{}, roundTrip: map[string]time.Duration{}, age: map[string]time.Duration{}}
}

// keepAnswers takes over some members' answers from the last survey, but for the oldest. It returns whom to ask.
func (s *survey) keepAnswers(last *survey, members []string) (ask []string) {
	slices.SortStableFunc(members, func(a, b string) int { return cmp.Compare(last.age[b], last.age[a]) })
	renewals := 0
	for _, name := range members {
		switch {
		case last.backlogs[name] == nil:
			ask = append(ask, name)
		case renewals < maxRenewals:
			ask, renewals = append(ask, name), renewals+1
		default:
			s.backlogs[name], s.roundTrip[name] = last.backlogs[name], last.roundTrip[name]
			s.age[name] = last.age[name] + s.began.Sub(last.began)
		}
	}
	return ask
}

// maxAge returns about how old the backlogs in a new survey can be.
func (s *survey) maxAge() (oldest time.Duration) {
	for _, age := range s.age {
		oldest = max(oldest, age)
	}
	return surveyAge + oldest
}

// answered returns the members of a site that have answered.
func (s *survey) answered(site *ring.Ring) []string {
	return slices.DeleteFunc(site.Names(), func(name string) bool { return s.backlogs[name] == nil })
}

// backlog returns what the site to may lack of the writes of the site from.
func (s *survey) backlog(from, to *ring.Ring) (sum Backlog) {
	var missedFor time.Duration
	for _, name := range from.Names() {
		b := s.backlogs[name][to.Site()]
		if sum.add(b); b.Gap == KnownGap {
			missedFor = max(missedFor, b.GapOpenFor)
		}
	}
	if sum.Hints == 0 { // what is missing is left to the exchange
		sum.Lag = max(sum.Lag, min(missedFor, sum.UnsyncedFor))
	}
	return sum
}

// isHandedOff reports whether two sites answer, and neither is handing off many hints to the other.
func (s *survey) isHandedOff(a, b *ring.Ring) bool {
	handsOff := func(from, to *ring.Ring) bool {
		return slices.ContainsFunc(from.Names(), func(name string) bool {
			backlog := s.backlogs[name][to.Site()]
			return backlog.Reached && !backlog.Refusing && backlog.Hints >= pageCells
		})
	}
	return len(s.answered(b)) > 0 && !handsOff(a, b) && !handsOff(b, a)
}

// monitor surveys the members of all sites.
type monitor struct {
	mesh *mesh.Mesh
	own  func() map[string]Backlog
	last atomic.Pointer[survey]

	bytesOut map[connection]uint64 // at the last survey; only runSurvey uses it
}

// connection names a peer connection.
type connection struct {
	peer     string
	class    peer.Class
	accepted bool
}

func newMonitor(m *mesh.Mesh, own func() map[string]Backlog) *monitor {
	mon := &monitor{mesh: m, own: own}
	mon.last.Store(new(survey))
	return mon
}

func (m *monitor) latest() *survey { return m.last.Load() }

// runSurvey asks for the backlogs of the members that have none in the last survey, and of those with the oldest.
func (m *monitor) runSurvey(r *ring.Ring) *survey {
	s := newSurvey(time.Now())
	s.backlogs[m.mesh.Self], s.sent = m.own(), m.countSent(r)
	up := slices.DeleteFunc(m.mesh.AllOthers(r), func(name string) bool { return !m.mesh.Peers.Up(name) })
	var mu sync.Mutex
	var asks sync.WaitGroup
	for _, name := range s.keepAnswers(m.latest(), up) {
		asks.Go(func() {
			began, backlogs := time.Now(), map[string]Backlog{}
			if body, err := m.mesh.Asker(name, peer.Foreground, surveyTimeout)(peer.KindSites, nil); err == nil && json.Unmarshal(body, &backlogs) == nil {
				mu.Lock()
				defer mu.Unlock()
				s.backlogs[name], s.roundTrip[name] = backlogs, time.Since(began)
			}
		})
	}
	asks.Wait()
	m.last.Store(s)
	return s
}

// countSent adds what the connections to each other site have sent since the last survey.
func (m *monitor) countSent(r *ring.Ring) map[string]uint64 {
	sent, bytesOut := map[string]uint64{}, map[connection]uint64{}
	maps.Copy(sent, m.latest().sent)
	for _, c := range m.mesh.Peers.Stats() {
		if id := (connection{c.Name, c.Class, c.Accepted}); r.IsRemote(c.Name) {
			before := m.bytesOut[id]
			if before > c.BytesOut { // it is a new connection
				before = 0
			}
			sent[r.SiteOf(c.Name).Site()] += c.BytesOut - before
			bytesOut[id] = c.BytesOut
		}
	}
	m.bytesOut = bytesOut
	return sent
}

// ServeBacklog answers a request of kind [peer.KindSites] with the backlogs of this node's last survey.
func (s *Sites) ServeBacklog(req *peer.Request) {
	backlogs := map[string]Backlog{} // never null, which would read as no answer
	maps.Copy(backlogs, s.monitor.latest().backlogs[s.opts.Mesh.Self])
	body, _ := json.Marshal(backlogs) // it cannot fail
	req.Reply(body)
}

// ownBacklog returns what each other site may lack of this node's writes.
func (s *Sites) ownBacklog() map[string]Backlog {
	r, backlogs, up := s.ring(), map[string]Backlog{}, map[string]bool{}
	for _, m := range r.Everyone() {
		up[m.Name] = s.opts.Mesh.Peers.Up(m.Name)
	}
	var exchange antientropy.Status
	s.exchange.FillStatus(&exchange, up)
	if s.link.overflowed.Swap(false) {
		s.gaps.extendAll()
	}
	for _, site := range r.OtherSites() {
		b := Backlog{Lag: s.link.lag(site.Site()), Reached: s.reaches(site)}
		b.Unsynced, b.UnsyncedFor = s.exchange.Unsynced(site.Names())
		var missed time.Duration
		for _, name := range site.Names() {
			_, resyncing := exchange.Resyncs[name]
			if b.Resyncing = b.Resyncing || resyncing; resyncing || !b.Reached {
				missed = max(missed, exchange.Missed[name])
			}
		}
		b.add(s.hintBacklog(site.Site()))
		cutOff := !b.Reached || !r.IsLinked(site)
		s.gaps.sample(site.Site(), &b, cutOff, s.opts.Coordinator.Stats().Writes, s.countHinted(site.Site()))
		if cutOff || b.Gap == KnownGap { // else the slots may have changed by that site's own hints
			b.Lag = max(b.Lag, missed)
		}
		backlogs[site.Site()] = b
	}
	return backlogs
}

// hintBacklog returns this node's hints for a site. The hint of a counter or a collection also has earlier
// writes, which have long arrived. So the lag is at most the time since there were no hints.
func (s *Sites) hintBacklog(site string) Backlog {
	for _, account := range s.opts.Replica.HintAccounts().Sites() {
		if name, _ := account.Site(); name == site && !account.IsEmpty() {
			hints := account.Stats()
			since := time.UnixMilli(cmp.Or(hints.Oldest, time.Now().UnixMilli()))
			if hintless, ok := s.hintless.Load(site); ok {
				since = route.Later(since, hintless.(time.Time))
			}
			_, refusing := s.refusing.Load(site)
			return Backlog{Lag: time.Since(since), Hints: hints.Cells, HintBytes: hints.Bytes, Refusing: refusing}
		}
	}
	s.hintless.Store(site, time.Now())
	return Backlog{}
}

// runMonitor surveys the members until ctx ends, and acts on the answers.
func (s *Sites) runMonitor(ctx context.Context) error {
	var up []string
	for silence := newSilence(); ; {
		r := s.ring()
		if s.opts.Replica.SetSites(len(r.Sites())); r.HasOtherSites() {
			survey := s.monitor.runSurvey(r)
			if now := slices.Sorted(maps.Keys(survey.backlogs)); !slices.Equal(now, up) {
				up = now
				s.exchange.ChoosePartners()
			}
			s.closeGaps(r, survey)
			s.suspendOrResume(r, survey, silence)
		}
		if wakeup.Sleep(ctx, surveyEvery) != nil {
			return nil
		}
	}
}
