package locktable

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/storage/testenv"
)

// clauses are the rules that the protocol cannot do without.
const clauses = `
	locks lock-order renew-ttl try-lock learn-slots writes-wait high-water-mark deduplicate
	reject-old reject-gap checksum record-quorum quorum-before-resolve delete-last delete-record
	recover quorum-before-recover load-records incarnation-on-expiry incarnation-on-stop pin-slots
	record-in-one-slot`

// run is a committed transaction, or a single command.
type run struct {
	work
	added [keys]int
	acked bool
}

// history is what the checks know about a simulation.
type history struct {
	runs       []*run
	wrong      []string
	attempts   int
	unanswered int
	leftBehind bool          // a lock or a commit record needed recovery
	slow       time.Duration // how long scripts think between their commands
}

func (w *world) recordCommit(all work, rounds [][]op) *run {
	r := &run{work: all}
	for _, o := range slices.Concat(rounds...) {
		r.added[o.key] += o.by
	}
	for n, other := range w.runs {
		for k := range keys {
			if r.dots[k]&other.dots[k] != 0 {
				w.fail("runs %d and %d have used the same dot of key %d", n, len(w.runs), k)
			}
		}
	}
	w.runs = append(w.runs, r)
	return r
}

// checkInvariants checks atomicity, durability and no resurrection once all faults have healed.
func (w *world) checkInvariants() {
	var final cells
	for _, n := range w.nodes {
		if final.merge(n.cells); len(n.records)+len(n.locks)+n.table.Len() > 0 {
			w.fail("node %d has not come to rest", n.name)
		}
	}
	var gone [keys]uint64
	var sums [keys]int
	for n, r := range w.runs {
		var there, lost bool
		for k, dots := range r.dots {
			seen := final[k].past | w.collected[k]
			there, lost = there || dots&seen != 0, lost || dots&^seen != 0
		}
		if lost && (there || r.acked) {
			w.fail("run %d is there in part (%v), or was acknowledged (%v), but something of it is lost", n, there, r.acked)
		}
		for k := 0; k < keys && there; k++ {
			gone[k], sums[k] = gone[k]|r.wrote[k].past&^r.wrote[k].live, sums[k]+r.added[k]
		}
	}
	for k, c := range final {
		if gone[k]&c.live != 0 {
			w.fail("what was replaced has come back in key %d", k)
		}
		if sum := w.sum(k, c.live); k%2 == 0 && sum != sums[k] {
			w.fail("key %d is %d, not %d", k, sum, sums[k])
		}
	}
}

// checkSerializable checks a simulation without faults: every client gets a prompt answer, and
// the runs have a serial order.
func (w *world) checkSerializable(clients int) {
	if w.unanswered > 0 || w.leftBehind || w.attempts > 3*clients {
		w.fail("%d clients got no answer, %d needed %d attempts; something was left behind: %v", w.unanswered, clients, w.attempts, w.leftBehind)
	}
	before := func(a, b *run) bool {
		for k := range keys {
			if a != b && a.used[k] && b.used[k] && b.dots[k]&^a.read[k] != 0 { // a has not seen b
				return true
			}
		}
		return false
	}
	for left := slices.Clone(w.runs); len(left) > 0; {
		first := slices.IndexFunc(left, func(b *run) bool { return !slices.ContainsFunc(left, func(a *run) bool { return before(a, b) }) })
		if first < 0 {
			w.fail("%d runs have not seen each other", len(left))
			return
		}
		left = slices.Delete(left, first, first+1)
	}
}

// program returns commands of a kind, on keys of some slots.
func (w *world) program(kind byte) [][]op {
	s := w.Perm(slots)
	a, b := 2*s[0], 2*s[1]
	return map[byte][][]op{
		'i': {{{a, 100}}},
		't': {{{a, -1}, {b, 1}}},
		'o': {{{a, 1}}, {{a, 2}, {a + 1, 1}}}, // a script in one slot
		's': {{{a, 1}}, {{a, 2}}, {{b, -3}}},  // one that uses a slot that it has not declared
		'p': {{{a + 1, 1}, {b + 1, 1}}},       // pushes
		'd': {{{1, 0}, {3, 0}, {5, 0}}},       // deletes
	}[kind]
}

func (w *world) client(kind byte) {
	rounds, x := w.program(kind), w.nodes[w.IntN(len(w.nodes))]
	if kind == 'i' {
		x = x.leader(slotOf(rounds[0][0].key))
	}
	if w.unanswered++; !x.up || x.frozen > w.now {
		return
	}
	x.start(func(p *process) {
		var r *run
		var ok bool
		if kind == 'i' {
			r, ok = p.command(rounds[0][0])
		} else {
			r, ok = p.transact(rounds)
		}
		if ok {
			r.acked = true
			w.unanswered--
		}
	})
}

// faults lists each fault with its highest probability per opportunity. A simulation draws a
// few.
var faults = []struct {
	name string
	most float64
}{
	{"crash", 0.02}, {"crash of a record holder", 0.1}, {"restart", 0.03}, {"freeze", 0.02}, {"disk", 0.2}, {"wrong leader", 0.2}, {"cut", 0.05},
	{"lost", 0.2}, {"late", 0.1}, {"twice", 0.9}, {"lost record", 1}, {"lost apply", 0.9}, {"lost store", 1}, {"lost forget", 1},
}

// combinedFaults do harm only in combination, which random draws would seldom produce.
var combinedFaults = []map[string]float64{
	{"lost record": 1, "disk": 0.03, "lost apply": 0.6, "lost store": 0.5, "lost": 0.1},
	{"lost record": 1, "disk": 0.02, "lost apply": 0.7, "lost seek": 1},
	{"twice": 1, "restart": 0.05},
	{"record holder cut off": 0.03, "lost forget": 1}, // while lists are deleted
}

// play runs one random simulation, and returns its violations. One in four has no faults.
func play(seed uint64, without string) []string {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 29)), without: without}
	defer func() {
		for _, stop := range w.stops {
			stop()
		}
	}()
	for i := range 3 + w.IntN(3) {
		w.nodes = append(w.nodes, &node{w: w, name: i, life: 1})
		w.nodes[i].boot()
	}
	for slot := range w.owners {
		for _, i := range w.Perm(len(w.nodes))[:3] {
			w.owners[slot] = append(w.owners[slot], w.nodes[i])
		}
		w.collect(2*slot+1, cell{})
	}
	calm, clients := seed%4 == 0, 2+w.IntN(8)
	if calm && w.IntN(4) == 0 {
		w.slow, clients = lockTTL+100*ms, 2
	} else if seed%4 == 1 {
		w.faults, clients = combinedFaults[w.IntN(len(combinedFaults))], 1+w.IntN(4)
	} else if !calm {
		w.faults = map[string]float64{}
		for range 2 + w.IntN(3) {
			f := faults[w.IntN(len(faults))]
			w.faults[f.name] = f.most / float64(1+w.IntN(2)*w.IntN(5))
		}
	}
	kinds, within := []string{"itospd", "its", "s", "t", "pd"}[w.IntN(5)], []time.Duration{100 * ms, 6 * time.Second}[w.IntN(2)]
	if w.faults["record holder cut off"] > 0 {
		kinds, clients = "pd", 4
	}
	for range clients {
		w.at(time.Duration(w.Int64N(int64(within))), event{do: func() { w.client(kinds[w.IntN(len(kinds))]) }})
	}
	w.run(12 * time.Second)
	w.faults = nil
	w.run(55 * time.Second)
	if w.checkInvariants(); calm {
		w.checkSerializable(clients)
	}
	return w.wrong
}

// Under any faults, every transaction is atomic and every acknowledged one is durable. Without
// faults, transactions are serializable.
func TestModel(t *testing.T) {
	t.Parallel()
	seeds := uint64(10_000)
	if !testenv.IsLong() {
		seeds = 400
	}
	if wrong := play(1071153178886, ""); wrong != nil { // a later write replicates one key of a one-slot transaction
		t.Fatal(strings.Join(wrong, "; "))
	}
	for first, seed := rand.Uint64N(1<<40), uint64(0); seed < seeds; seed++ {
		if wrong := play(first+seed, ""); wrong != nil {
			t.Fatalf("seed %d: %s", first+seed, strings.Join(wrong, "; "))
		}
	}
}

// Leaving out any one clause makes the checks fail.
func TestModelNeedsItsClauses(t *testing.T) {
	t.Parallel()
	for clause := range strings.FieldsSeq(clauses) {
		seed := map[string]uint64{ // seeds known to find it
			"reject-old": 675, "reject-gap": 514686406493, "quorum-before-recover": 873, "pin-slots": 1167,
			"record-in-one-slot": 1071153178886,
		}[clause]
		for ; play(seed, clause) == nil; seed++ {
			if seed >= 5000 {
				t.Errorf("nothing is wrong without %q", clause)
				break
			}
		}
		t.Logf("without %q, seed %d: %s", clause, seed, play(seed, clause))
	}
}
