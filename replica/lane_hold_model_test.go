package replica

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
)

// holdModel is a leader, and a follower that gets the deltas of just those writes that the leader has stored.
type holdModel struct {
	t                *rapid.T
	leader, follower *rig
	open             []*watchedBatch
	isDecided        map[*watchedBatch]bool
	dropped          [][]wire.KeyedCell
}

var (
	heldHash, heldScores = keyInSlot(7, "hash"), keyInSlot(7, "scores")
	heldKeys             = []wire.Key{keyA, keyElsewhere, heldHash, heldScores}
)

// Whatever happens to their rows while writes are held, the leader shows exactly the merge of what it has stored. Closing a rig
// checks its Merkle tree, its order rows and the gates of its cache.
func TestHeldWritesAreStoredAsAFollowerMergesThem(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			o := Options{Lanes: 1, CacheBytes: rapid.SampledFrom([]int64{1, 4 << 20}).Draw(t, "cache"), Knobs: knobs.Default()}
			m := &holdModel{t: t, isDecided: map[*watchedBatch]bool{}}
			m.leader = startRig(t, storage.Options{}, o)
			defer m.leader.close()
			m.follower = startRig(t, storage.Options{}, o)
			defer m.follower.close()
			for range rapid.IntRange(10, 40).Draw(t, "steps") {
				m.step()
				m.compare()
			}
			for len(m.open) > 0 {
				m.decideOne()
				m.compare()
			}
		})
	})
}

func (m *holdModel) drawUpdates() []Update {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Update {
		switch rapid.IntRange(0, 7).Draw(t, "kind") {
		case 0:
			return drawStringWrite(t, keyA)
		case 1:
			return incr(keyElsewhere, 1)
		case 2:
			return addMembers(heldScores, rapid.SampledFrom([]int{3, 300}).Draw(t, "members"))
		case 3:
			return setScore(heldScores, rapid.IntRange(0, 5).Draw(t, "member"), rapid.IntRange(0, 99).Draw(t, "score"))
		case 4:
			return del(rapid.SampledFrom(heldKeys).Draw(t, "deleted"))
		}
		return new(hashModel).change(t, heldHash, new([]string))
	}), 1, 3).Draw(m.t, "updates")
}

func (m *holdModel) step() {
	switch rapid.IntRange(0, 9).Draw(m.t, "step") {
	case 0, 1, 2:
		m.open = append(m.open, m.leader.hold(m.drawUpdates()...))
	case 3, 4, 5:
		m.decideOne()
	case 6:
		m.open = append(m.open, m.leader.unheld(m.drawUpdates()...))
	case 7:
		time.Sleep(maxUnheldWait)
	case 8: // another node writes
		m.apply(m.leader, m.follower.unheld(m.drawUpdates()...).deltas())
	case 9: // a dropped write returns
		if len(m.dropped) > 0 {
			m.apply(m.leader, m.dropped[0])
			m.apply(m.follower, m.dropped[0])
			m.dropped = m.dropped[1:]
		}
	}
}

func (m *holdModel) apply(to *rig, cells []wire.KeyedCell) {
	if err := to.apply(cells...); err != nil {
		m.t.Fatal(err)
	}
}

func (m *holdModel) decideOne() {
	undecided := slices.DeleteFunc(slices.Clone(m.open), func(b *watchedBatch) bool { return m.isDecided[b] || b.state() != hasRun })
	if len(undecided) == 0 {
		if len(m.open) > 0 {
			m.t.Fatalf("%d batches wait for nothing", len(m.open))
		}
		return
	}
	b := undecided[rapid.IntRange(0, len(undecided)-1).Draw(m.t, "decided")]
	m.isDecided[b] = true
	b.decide(rapid.IntRange(0, 4).Draw(m.t, "verdict") < 4)
}

func (m *holdModel) compare() {
	m.open = slices.DeleteFunc(m.open, func(b *watchedBatch) bool {
		switch b.state() {
		case isStored:
			m.apply(m.follower, b.deltas())
		case isDropped:
			m.dropped = append(m.dropped, b.deltas())
		case isRefused:
			m.t.Fatal(b.err)
		default:
			return false
		}
		return true
	})
	for _, k := range heldKeys {
		if got, want := m.leader.get(k), m.follower.get(k); got.Digest() != want.Digest() {
			m.t.Fatalf("%s is\n%.600v\nbut the follower has\n%.600v", k.Key, got, want)
		}
	}
}
