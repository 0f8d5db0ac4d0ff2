package maxdata

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

const maxData = 1_000_000

// rig is a monitor on the node a. Slot 0 belongs to a, and slot 1 to b.
type rig struct {
	*Monitor
	storeTime time.Duration // of a write

	mu    sync.Mutex
	a, b  Usage
	asked []string // by refreshes
}

// runRig runs a test with a rig that polls when it is asked to, a millisecond at a time.
func runRig(t *testing.T, policy Policy, test func(*testing.T, *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := &rig{Monitor: NewMonitor(), a: Usage{Node: "a"}, b: Usage{Node: "b"}}
		g.Replica = Replica{
			Owners:      func(slot uint16) []string { return []string{g.usage()[slot].Node} },
			StoredBytes: func() int64 { return g.usage()[0].Bytes },
		}
		g.SetSettings(&Settings{MaxData: maxData, Policy: policy})
		ctx, stop := context.WithCancel(t.Context())
		var poller sync.WaitGroup
		poller.Go(func() {
			for {
				select {
				case <-g.PollWanted():
					time.Sleep(time.Millisecond)
					if g.NeedsPoll() {
						g.Poll(g.usage)
					} else {
						g.Refresh(g.refresh)
					}
				case <-ctx.Done():
					return
				}
			}
		})
		test(t, g)
		stop()
		poller.Wait()
	})
}

func (g *rig) usage() []Usage {
	g.mu.Lock()
	defer g.mu.Unlock()
	return []Usage{g.a, g.b}
}

func (g *rig) refresh(ask []string) []Usage {
	g.change(func() { g.asked = append(g.asked, ask...) })
	return g.usage()
}

func (g *rig) change(do func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	do()
}

// write adds bytes to b, if admission control allows it.
func (g *rig) write(t *testing.T, bytes int) bool {
	if !g.Spend(bytes) && !g.Admit(t.Context(), []uint16{1}, bytes) {
		return false
	}
	g.BeginWrite(bytes)
	defer g.EndWrite(bytes)
	time.Sleep(g.storeTime)
	g.change(func() { g.b.Bytes += int64(bytes) })
	return true
}

func TestNoEvictionRefusesAtTheBound(t *testing.T) {
	runRig(t, NoEviction, func(t *testing.T, g *rig) {
		for g.write(t, 100) {
		}
		if got := g.usage()[1].Bytes; got <= maxData || got > maxData*101/100 {
			t.Errorf("refused at %d bytes", got)
		}
		if !g.Admit(t.Context(), []uint16{0}, 100) {
			t.Error("a slot of the other node is refused")
		}
		g.change(func() { g.b.Bytes = maxData - 1 })
		if !g.write(t, 100) {
			t.Error("a write right after a delete is refused")
		}
	})
}

func TestRefusalAsksOnlyTheOwners(t *testing.T) {
	runRig(t, NoEviction, func(t *testing.T, g *rig) {
		g.change(func() { g.a.Bytes, g.b.Bytes = 2*maxData, 2*maxData })
		time.Sleep(time.Second)
		if g.write(t, 1) || !slices.Equal(g.asked, []string{"b"}) {
			t.Errorf("the write was admitted, or has asked %v", g.asked)
		}
	})
}

func TestRefreshOnlyShrinksTheCredit(t *testing.T) {
	runRig(t, NoEviction, func(t *testing.T, g *rig) {
		creditAt := func(bytes int64) int64 {
			g.change(func() { g.b.Bytes = bytes })
			g.WantRefresh()
			time.Sleep(time.Second)
			return g.Credit()
		}
		creditAt(0)
		if g.Spend(1000); creditAt(0) != maxData/2-1000 {
			t.Errorf("a usage that lacks the last write leaves a credit of %d", g.Credit())
		}
		if creditAt(maxData*9/10) != maxData/20 {
			t.Errorf("the writes of others leave a credit of %d", g.Credit())
		}
	})
}

// A node that fills up announces its usage a few dozen times, and the others always know whether it is full.
func TestNewsOfAFillingNode(t *testing.T) {
	t.Parallel()
	s, known, news := &Settings{MaxData: maxData, Policy: NoEviction}, Usage{}, 0
	for u := known; u.Bytes < maxData+1000; u.Bytes += 100 {
		if s.IsNews(known, u) {
			known, news = u, news+1
		}
		if s.IsFull(known) != s.IsFull(u) || u.Bytes-known.Bytes > max(maxData-u.Bytes, maxData/100)/4 {
			t.Fatalf("at %d bytes, the others know of %d", u.Bytes, known.Bytes)
		}
	}
	if news > 60 || !s.IsNews(Usage{}, Usage{Compacting: true}) {
		t.Errorf("%d announcements, or none of a flag", news)
	}
}

// A delete is acknowledged before all owners have applied it.
func TestWriteWaitsForTheLastOwnerToDelete(t *testing.T) {
	runRig(t, NoEviction, func(t *testing.T, g *rig) {
		g.change(func() { g.a.Bytes, g.b.Bytes = 2*maxData, 2*maxData })
		if g.write(t, 1) {
			t.Fatal("a write to a full node is admitted")
		}
		g.change(func() { g.a.Bytes = 0 })
		time.AfterFunc(settleTime/2, func() { g.change(func() { g.b.Bytes = 0 }) })
		if !g.write(t, 1) {
			t.Error("the write is refused")
		}
	})
}

func TestWritersWaitForSlowEviction(t *testing.T) {
	runRig(t, AllKeysLRU, func(t *testing.T, g *rig) {
		ctx, stop := context.WithCancel(t.Context())
		var evictor sync.WaitGroup
		defer evictor.Wait()
		defer stop()
		evictor.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(20 * time.Millisecond)
				g.change(func() { g.b.Bytes -= min(max(0, g.b.Bytes-maxData), maxData/100) })
			}
		})
		for range 3 * maxData / 1000 {
			if !g.write(t, 1000) {
				t.Fatal("a write is refused")
			}
			if got := g.usage()[1].Bytes; got > maxData*106/100 {
				t.Fatalf("the node holds %d bytes", got)
			}
		}
	})
}

// Writers that compete for little credit do not all run after a second.
func TestManyWritersWaitWhileEvictionProgresses(t *testing.T) {
	runRig(t, AllKeysLRU, func(t *testing.T, g *rig) {
		const writers, valueBytes = 20, maxData / 20
		g.change(func() { g.b.Bytes = maxData + valueBytes })
		var all sync.WaitGroup
		for range writers {
			all.Go(func() { g.write(t, valueBytes) })
		}
		for range writers {
			time.Sleep(2 * maxDelay / writers)
			if got := g.usage()[1].Bytes; got > maxData+3*valueBytes {
				t.Errorf("the node holds %d bytes", got)
			}
			g.change(func() { g.b.Bytes -= valueBytes })
		}
		all.Wait()
	})
}

// Many writers of large values, which take a while to be stored, are faster than eviction.
func TestLargeWritesStayNearTheBound(t *testing.T) {
	const largeBound, valueBytes, writers = 64 << 20, 1 << 20, 50
	for name, c := range map[string]struct {
		evictEvery time.Duration
		compacting bool
	}{
		"writes in flight": {evictEvery: 10 * time.Millisecond},
		"slow eviction":    {evictEvery: 150 * time.Millisecond},
		"slow compactions": {evictEvery: 10 * time.Millisecond, compacting: true},
	} {
		t.Run(name, func(t *testing.T) {
			runRig(t, AllKeysLRU, func(t *testing.T, g *rig) {
				g.storeTime = 100 * time.Millisecond
				g.change(func() { g.b.Bytes, g.b.Compacting = largeBound, c.compacting })
				g.SetSettings(&Settings{MaxData: largeBound, Policy: AllKeysLRU})
				var all sync.WaitGroup
				for range writers {
					all.Go(func() { g.write(t, valueBytes) })
				}
				peak := int64(0)
				for evicted := 0; evicted < writers; {
					time.Sleep(c.evictEvery)
					g.change(func() {
						if peak = max(peak, g.b.Bytes); g.b.Bytes > largeBound {
							g.b.Bytes, evicted = g.b.Bytes-valueBytes, evicted+1
						}
					})
				}
				all.Wait()
				if peak > largeBound*11/10 {
					t.Errorf("the node has held %.2f times the bound", float64(peak)/largeBound)
				}
			})
		})
	}
}

func TestWritersWaitForCompactions(t *testing.T) {
	runRig(t, AllKeysLRU, func(t *testing.T, g *rig) {
		g.change(func() { g.b.Compacting = true })
		time.AfterFunc(maxDelay/2, func() { g.change(func() { g.b.Compacting = false }) })
		began := time.Now()
		if admitted, waited := g.write(t, 1), time.Since(began); !admitted || waited < maxDelay/2 || waited >= maxDelay {
			t.Errorf("admitted: %v, after %v", admitted, waited)
		}
	})
}

func TestNodeFarOverTheBound(t *testing.T) {
	for name, c := range map[string]struct {
		usage    Usage
		admitted bool
		waits    time.Duration // at least
	}{
		"eviction is stuck": {Usage{}, true, maxDelay},
		"nothing to evict":  {Usage{Exhausted: true}, false, settleTime},
		"catching up":       {Usage{CatchingUp: true}, true, 0},
		"probing":           {Usage{Exhausted: true, Probing: true}, true, maxDelay},
		"counting":          {Usage{Counting: true}, true, maxDelay},
	} {
		t.Run(name, func(t *testing.T) {
			runRig(t, VolatileLRU, func(t *testing.T, g *rig) {
				g.change(func() { g.b, g.b.Node, g.b.Bytes = c.usage, "b", 2*maxData })
				began := time.Now()
				admitted := g.write(t, 1)
				if took := time.Since(began); admitted != c.admitted || took < c.waits || took > c.waits+10*time.Millisecond {
					t.Errorf("admitted: %v, after %v", admitted, took)
				}
			})
		})
	}
}

func TestSettingsSurviveTheirText(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := Defaults()
		s.MaxData = rapid.Int64Min(0).Draw(t, "max-data")
		s.Policy = Policy(rapid.IntRange(0, len(policyNames)-1).Draw(t, "policy"))
		s.LFUDecay = time.Duration(rapid.IntRange(0, 1000).Draw(t, "minutes")) * time.Minute
		for _, db := range rapid.SliceOfN(rapid.Uint8(), 0, 20).Draw(t, "excluded") {
			s.Databases.excluded[db] = true
		}
		if got, err := s.Parameters().Settings(); err != nil || *got != *s {
			t.Fatalf("%v became %+v, %v", s.Parameters(), got, err)
		}
	})
}

func TestParseDatabases(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"ALL": "all", "0-255": "all", "3": "3", "5, 0,2-4": "0,2,3,4,5", "1 255": "1,255",
		"": "", ",": "", "256": "", "-1": "", "4-2": "", "1-": "", "cache": "",
	} {
		d, err := ParseDatabases(text)
		if (err != nil) != (want == "") || err == nil && d.String() != want {
			t.Errorf("%q: %v, %v", text, d, err)
		}
	}
}
