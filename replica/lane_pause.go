package replica

import "context"

// AwaitQueued waits until readers see the outcome of every batch that was queued before the call,
// except for updates that wait for a slot lock. It fails if ctx ends first.
func (r *Replica) AwaitQueued(ctx context.Context) error {
	for range 2 { // a visit runs before the batches of its own group, and after earlier groups
		visited := make(chan struct{}, len(r.lanes))
		for at := range r.lanes {
			r.pushToLane(at, work{ops: 1, visit: func(*lane, error) { visited <- struct{}{} }})
		}
		for range r.lanes {
			select {
			case <-visited:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// ReservePause waits for the exclusive right to call [Replica.PauseLanes], and then until every lane has
// ended its current group, which may be a very large one. Until release is called no table is ingested,
// but clients are not held up.
func (r *Replica) ReservePause(ctx context.Context) (release func(), err error) {
	select {
	case r.pausing <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release = func() { <-r.pausing }
	if err := visitLanes(ctx, r.lanes, (*queue).pushFront, func() {}); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// PauseLanes stops every lane after its current group, and returns when all have stopped. They resume
// when ctx ends, and not before. Until then no cell, hint or commit record changes. The caller must have
// reserved the pause: two callers could deadlock on each other's lanes.
func (r *Replica) PauseLanes(ctx context.Context) error {
	return visitLanes(ctx, r.lanes, (*queue).pushFront, func() { <-ctx.Done() })
}

// visitLanes has each lane call stay between two groups, and returns when all have begun to. push queues
// the visits.
func visitLanes(ctx context.Context, lanes []*lane, push func(*queue, work) bool, stay func()) error {
	arrived := make(chan error, len(lanes))
	visit := work{
		visit: func(l *lane, err error) {
			if arrived <- err; err == nil {
				l.holding.outdateAll()
				stay()
			}
		},
	}
	for _, l := range lanes {
		visit.ops = l.r.Knobs.GroupOps // it ends its group, so that later work reads the clock after the visit
		if !push(&l.queue, visit) {
			return ErrClosed
		}
	}
	for range lanes {
		select {
		case err := <-arrived:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
