package balance

import (
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"

	"github.com/dynaring/dynaring/ring"
)

// Options say what is compared.
type Options struct {
	Nodes      int     // S
	N          int     // owners of a key
	Entries    int     // the most tokens, or partitions, that each node has to know
	Partitions int     // Q under placement fixed
	Zipf       float64 // the exponent of the skewed load: the key of rank k is wanted 1/k^Zipf as often as the first
	Rounds     int     // figures are means over this many rings and sets of keys
	Seed       uint64
}

// Bounds of Options.
const (
	MaxNodes   = 1024
	MaxEntries = 1 << 16
	MaxRounds  = 100
)

// Validate reports the first invalid option, with its valid range.
func (o Options) Validate() error {
	switch {
	case o.Nodes < 2 || o.Nodes > MaxNodes:
		return fmt.Errorf("--nodes %d: use 2 to %d", o.Nodes, MaxNodes)
	case o.N < 1 || o.N > min(ring.MaxN, o.Nodes):
		return fmt.Errorf("--n %d: use 1 to %d", o.N, min(ring.MaxN, o.Nodes))
	case o.Entries < leastTokens*o.Nodes || o.Entries > MaxEntries:
		return fmt.Errorf("--entries %d: use %d, which is %d a node, to %d", o.Entries, leastTokens*o.Nodes, leastTokens, MaxEntries)
	case o.Partitions < 1 || o.Partitions > MaxEntries || bits.OnesCount(uint(o.Partitions)) != 1:
		return fmt.Errorf("--partitions %d: use a power of two up to %d", o.Partitions, MaxEntries)
	case o.Zipf < 0 || o.Zipf > 2:
		return fmt.Errorf("--zipf %v: use 0, where all keys are equally hot, to 2", o.Zipf)
	case o.Rounds < 1 || o.Rounds > MaxRounds:
		return fmt.Errorf("--rounds %d: use 1 to %d", o.Rounds, MaxRounds)
	}
	return nil
}

// Row is the result for one placement and one number of entries.
type Row struct {
	Placement string
	Entries   int     // that each node has to know
	Uniform   float64 // mean load / highest load of a node, all keys being used alike; 1: even
	Skewed    float64 // the same under the skewed load
	Join      float64 // data that moves when a node joins / data that this node has to get
	Leave     float64 // data that moves when a node leaves / data that this node had
}

const (
	leastTokens = 2       // per node, in the first row of each placement
	keys        = 1 << 20 // of a set
	places      = 1 << 21 // positions on the ring where a key may be
	// fine is the number of partitions under placement tokens. It is so large that in effect
	// the tokens alone divide the ring.
	fine = 1 << 16
)

// Compare returns the rows of all placements, fewest entries first.
func Compare(o Options) []Row {
	sets := make([]load, o.Rounds)
	for i := range sets {
		sets[i] = newLoad(rand.New(rand.NewPCG(o.Seed, uint64(i))), o.Zipf)
	}
	var out []Row
	for _, placement := range []string{ring.PlacementTokens, ring.PlacementFixed, ring.PlacementEqual} {
		for tokens := leastTokens; tokens*o.Nodes <= o.Entries; tokens *= 2 {
			c := ring.Config{N: o.N, Placement: placement, Tokens: tokens, Layout: ring.LayoutEven}
			row := Row{Placement: placement, Entries: tokens * o.Nodes}
			rings := o.Rounds
			switch placement {
			case ring.PlacementTokens:
				c.Partitions = fine
			case ring.PlacementFixed:
				c.Partitions = o.Partitions
			case ring.PlacementEqual:
				c.Partitions = 1 << bits.Len(uint(row.Entries-1)) // it has to be a power of two
				row.Entries = c.Partitions
				rings = 1 // this placement is deterministic
			}
			if placement == ring.PlacementEqual && c.Partitions > ring.Slots {
				break
			}
			for i := range rings {
				row.measure(c, o, o.Seed+uint64(i)<<32, sets[i*o.Rounds/rings:(i+1)*o.Rounds/rings])
			}
			out = append(out, row.divided(float64(rings), float64(o.Rounds)))
		}
	}
	return out
}

// measure builds a ring without the last node, lets that node join, and then another node
// leave. It adds the figures to the row.
func (r *Row) measure(c ring.Config, o Options, seed uint64, sets []load) {
	l := ring.NewLayout(c)
	seeds := make([]uint64, o.Nodes)
	for i := range seeds {
		seeds[i] = seed + uint64(i)
	}
	last := o.Nodes - 1
	l.Join(seeds[:last]...)
	before := owners(l, c.Partitions)
	l.Join(seeds[last])
	all := owners(l, c.Partitions)
	for _, set := range sets {
		uniform, skewed := set.balance(all, o.Nodes)
		r.Uniform, r.Skewed = r.Uniform+uniform, r.Skewed+skewed
	}
	r.Join += float64(moved(before, all)) / float64(held(all, int16(last)))
	l.Leave(0)
	r.Leave += float64(moved(all, owners(l, c.Partitions))) / float64(held(all, 0))
}

// divided turns the sums over rings and sets of keys into means.
func (r Row) divided(rings, sets float64) Row {
	r.Uniform, r.Skewed, r.Join, r.Leave = r.Uniform/sets, r.Skewed/sets, r.Join/rings, r.Leave/rings
	return r
}

func owners(l *ring.Layout, partitions int) [][]int16 {
	out := make([][]int16, partitions)
	for p := range out {
		out[p] = slices.Clone(l.Owners(p))
	}
	return out
}

// moved counts the replicas that are on a new node.
func moved(before, after [][]int16) (n int) {
	for p, now := range after {
		for _, m := range now {
			if !slices.Contains(before[p], m) {
				n++
			}
		}
	}
	return n
}

// held counts the replicas that a member has, 1 at least.
func held(all [][]int16, m int16) (n int) {
	for _, owners := range all {
		if slices.Contains(owners, m) {
			n++
		}
	}
	return max(n, 1)
}

// load holds, for each position on the ring, the cumulative load of all keys up to it.
type load struct{ uniform, skewed []float64 }

// newLoad scatters keys over the ring.
func newLoad(r *rand.Rand, zipf float64) load {
	l := load{make([]float64, places+1), make([]float64, places+1)}
	for rank := 1; rank <= keys; rank++ {
		at := 1 + r.IntN(places)
		l.uniform[at]++
		l.skewed[at] += math.Pow(float64(rank), -zipf)
	}
	for i := 1; i <= places; i++ {
		l.uniform[i] += l.uniform[i-1]
		l.skewed[i] += l.skewed[i-1]
	}
	return l
}

// balance returns the mean load of the nodes, divided by the highest one. Each request is
// work for all owners of its key.
func (l load) balance(owners [][]int16, nodes int) (uniform, skewed float64) {
	even, uneven := make([]float64, nodes), make([]float64, nodes)
	for p, of := range owners {
		from, to := p*places/len(owners), (p+1)*places/len(owners)
		for _, m := range of {
			even[m] += l.uniform[to] - l.uniform[from]
			uneven[m] += l.skewed[to] - l.skewed[from]
		}
	}
	return meanOverMost(even), meanOverMost(uneven)
}

func meanOverMost(loads []float64) float64 {
	sum := 0.0
	for _, l := range loads {
		sum += l
	}
	return sum / float64(len(loads)) / slices.Max(loads)
}
