package antientropy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// repairRetry is the pause before rows that could not be repaired are tried again.
	// lostRetry is the pause before the owners are asked again for cells that none of them
	// held.
	repairRetry = time.Second
	lostRetry   = 15 * time.Second
	// repairLinger is how long the repairer waits for more damaged rows after the first. A scan
	// that finds one soon finds more, and they are repaired in one batch.
	repairLinger = 10 * time.Millisecond
	// repairTimeout bounds asking one owner for one cell.
	repairTimeout = 2 * time.Second
	// Limits of one batch of replacements: cells, bytes, and the time spent fetching them. Each
	// batch costs an incarnation.
	repairBatchCells = 64
	repairBatchBytes = 16 << 20
	repairBatchTime  = time.Second
)

// DamageRepairerOptions configure a DamageRepairer.
type DamageRepairerOptions struct {
	Self   string
	W      int            // the node's write quorum
	Pace   pace.Limiter   // nil: unlimited
	Logger *slog.Logger   // nil: discard
	Stalls *stall.Tracker // nil: none
}

// DamageRepairer replaces damaged rows with the other owners' copies, as soon as the replica
// reports the damage. It needs answers from enough owners to find each write that this node may
// have acknowledged as part of a quorum. An owner whose own row is damaged counts as an answer
// without a cell. If all owners have answered and none holds the cell, the cell is lost:
// reading the row stays an error until the key is written again.
type DamageRepairer struct {
	opts  DamageRepairerOptions
	store *replica.Replica
	peers Peers
	views Views
}

// NewDamageRepairer returns a DamageRepairer that does nothing before Run.
func NewDamageRepairer(o DamageRepairerOptions, store *replica.Replica, peers Peers, views Views) *DamageRepairer {
	o.Pace = cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{})
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return &DamageRepairer{opts: o, store: store, peers: peers, views: views}
}

// Run repairs rows until ctx ends.
func (m *DamageRepairer) Run(ctx context.Context) error {
	again, lost := time.NewTicker(repairRetry), time.NewTicker(lostRetry)
	defer again.Stop()
	defer lost.Stop()
	for {
		select {
		case <-m.store.Damage().CellsDue():
			select {
			case <-time.After(repairLinger):
				m.repairRows(ctx, false)
			case <-ctx.Done():
			}
		case <-again.C:
			m.repairRows(ctx, false)
		case <-lost.C:
			m.repairRows(ctx, true)
		case <-ctx.Done():
			return nil
		}
	}
}

// repairRows tries to repair the damaged rows or, if lost is set, the rows that count as lost.
func (m *DamageRepairer) repairRows(ctx context.Context, lost bool) {
	keys := m.store.Damage().Keys(lost)
	var job stall.Job
	if !lost { // lost rows have a message of their own
		job = m.opts.Stalls.Job(stall.Repair, "the repair of damaged rows")
	}
	for len(keys) > 0 && ctx.Err() == nil {
		r := m.views.View().Ring
		if r == nil {
			return
		}
		var b replacements
		for len(keys) > 0 && !b.full() {
			k := keys[0]
			keys = keys[1:]
			read := time.Now()
			cell, err := m.fetchMerged(ctx, r.Lookup(k.Slot), k)
			switch {
			case job.Record(k.Slot, err) != nil:
				m.opts.Logger.Debug("cannot repair a damaged row yet", "slot", k.Slot, "err", err)
			case cell == nil && lost: // it is known to be lost
			default:
				b.add(k, cell, read)
			}
		}
		if len(b.all) == 0 {
			continue
		}
		n, err := m.store.Repair(ctx, b.all)
		if n > 0 {
			m.opts.Logger.Info("repaired damaged rows from the other replicas", "rows", n)
		}
		if job.Record("store", err) != nil && ctx.Err() == nil {
			m.opts.Logger.Warn("cannot repair damaged rows, will try again", "err", err)
		}
	}
}

// replacements is a batch of cells that replace damaged rows together.
type replacements struct {
	all   []replica.SlotRepair
	cells int
	bytes int
	began time.Time
}

func (b *replacements) full() bool {
	return b.cells >= repairBatchCells || b.bytes >= repairBatchBytes || b.cells > 0 && time.Since(b.began) >= repairBatchTime
}

// add adds a cell, nil for one that no owner holds. Keys come in the order of their slots.
func (b *replacements) add(k wire.Key, cell *version.Cell, read time.Time) {
	if b.cells == 0 {
		b.began = read
	}
	if n := len(b.all); n == 0 || b.all[n-1].Slot != k.Slot {
		b.all = append(b.all, replica.SlotRepair{Slot: k.Slot, Read: read})
	}
	r := &b.all[len(b.all)-1]
	if b.cells++; cell == nil {
		r.Lost = append(r.Lost, k)
		return
	}
	b.bytes += len(cell.Bytes())
	r.Cells = append(r.Cells, wire.KeyedCell{Key: k, Cell: cell})
}

// fetchMerged returns the merge of the other owners' copies of a cell. It returns nil if all of
// them have answered, and none holds the cell.
func (m *DamageRepairer) fetchMerged(ctx context.Context, p *ring.Preference, k wire.Key) (cell *version.Cell, err error) {
	others, got := 0, 0
	var failed error
	for _, owner := range p.Owners {
		if owner == m.opts.Self {
			continue
		}
		others++
		c, err := m.fetchFrom(ctx, owner, k)
		theirs, ok := c.AsMergeable()
		if !ok {
			err = fmt.Errorf("%s: %w", owner, version.ErrNotMergeable)
		}
		if err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		got++
		cell = cell.Apply(theirs)
	}
	need := min(others, sourcesNeeded(p, m.opts.W))
	if cell == nil {
		need = others
	}
	if got < need {
		return nil, fmt.Errorf("too few of the other replicas answer: %d of %d: %w", got, need, failed)
	}
	return cell, nil
}

// fetchFrom returns one owner's copy of a cell, its hints included.
func (m *DamageRepairer) fetchFrom(ctx context.Context, owner string, k wire.Key) (*version.Cell, error) {
	if !m.peers.Up(owner) {
		return nil, stall.Unreachable(owner)
	}
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	body, err := callNode(ctx, m.peers, owner, peer.KindRead, wire.AppendRead(nil, []wire.Query{{Key: k}}, false))
	if peer.CodeOf(err) == peer.CodeDamaged {
		return nil, nil // its copy is damaged too: it has nothing to add
	}
	if err != nil {
		return nil, err
	}
	answers, err := wire.DecodeAnswers(nil, body, 1)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", owner, err)
	}
	return answers[0].Cell, m.opts.Pace.Wait(ctx, len(body))
}
