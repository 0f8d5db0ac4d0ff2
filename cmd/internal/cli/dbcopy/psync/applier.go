package psync

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// expiryMargin allows for the clocks of the target's nodes, and for the age of a PTTL reply.
const expiryMargin = time.Second

// applier commits batches of writes in the target, each with a checkpoint.
type applier struct {
	job    *job.Job
	client *redis.Client
	key    string // of the checkpoint
	stored string // its value, as last read or written; "" if it has none

	refused map[string]bool // commands whose refusal has been reported
}

// commitResult is what is known about a batch that has been committed.
type commitResult struct {
	// uncertain means that a reply was lost, so the other fields say nothing.
	uncertain bool
	expiries  map[key]int64 // before the batch
	now       int64         // the target's clock was not later than this when the batch was done
	noOps     int           // deletions of keys that had expired in the target too
}

// errAborted means that a transaction had no effect, and is to be tried again.
var errAborted = errors.New("the transaction was aborted")

// commit applies writes exactly once, and stores the next checkpoint. It tries until the target
// answers. Writes that the target has refused are marked as inexact.
func (a *applier) commit(ctx context.Context, writes []write, lookUp []key, next string) (commitResult, error) {
	for uncertain := false; ; {
		result, err := a.tryCommit(ctx, writes, lookUp, next)
		switch {
		case err == nil:
			if uncertain {
				a.job.Status.Notef("the target answers again: going on from its checkpoint")
			}
			a.stored, result.uncertain = next, result.uncertain || uncertain
			return result, nil
		case errors.Is(err, errAborted):
			continue
		case errors.Is(err, errCheckpointChanged):
			return result, err
		case !endpoint.IsTransient(err):
			return result, a.job.To.Explain(err)
		case !uncertain && ctx.Err() == nil:
			a.job.Status.Notef("the target has failed, trying again: %v", describeFailure(err))
		}
		uncertain = true
		if err := wakeup.Sleep(ctx, retryInterval); err != nil {
			return result, err
		}
	}
}

func describeFailure(err error) error {
	if errors.Is(err, io.EOF) {
		return errors.New("the connection was closed")
	}
	return err
}

func (a *applier) tryCommit(ctx context.Context, writes []write, lookUp []key, next string) (commitResult, error) {
	conn := a.client.Conn()
	defer conn.Close()
	began := time.Now()
	p := &pipeline{Pipeliner: conn.Pipeline(), ctx: ctx, db: -1}
	p.Do(ctx, "unwatch")
	p.in(a.job.Lease.DB, "watch", a.key)
	stored, clock := p.Get(ctx, a.key), p.Time(ctx)
	ttls := make([]*redis.Cmd, len(lookUp))
	for i, k := range lookUp {
		ttls[i] = p.in(k.db, "pttl", k.name)
	}
	// Inside MULTI, a SELECT that fails would send the writes after it to another database.
	for _, db := range databasesOf(writes) {
		p.selectDB(db)
	}
	switch err := p.run(); {
	case err != nil:
		return commitResult{}, err
	case stored.Val() == next:
		return commitResult{uncertain: true}, nil
	case stored.Val() != a.stored:
		return commitResult{}, errCheckpointChanged
	}

	noOps, err := a.execute(p, writes, next)
	result := commitResult{
		expiries: make(map[key]int64, len(lookUp)), noOps: noOps,
		now: clock.Val().Add(time.Since(began) + expiryMargin).UnixMilli(),
	}
	for i, k := range lookUp {
		result.expiries[k] = expiryFromTTL(ttls[i].Val(), clock.Val())
	}
	return result, err
}

func databasesOf(writes []write) (dbs []int) {
	for _, w := range writes {
		if !slices.Contains(dbs, w.db) {
			dbs = append(dbs, w.db)
		}
	}
	return dbs
}

// expiryFromTTL interprets a reply of PTTL. A key that is missing may have expired.
func expiryFromTTL(reply any, now time.Time) int64 {
	switch ttl, ok := reply.(int64); {
	case ttl == -1:
		return noExpiry
	case !ok || ttl < 0:
		return unknownExpiry
	default:
		return now.UnixMilli() + ttl
	}
}

// execute sends the transaction.
func (a *applier) execute(p *pipeline, writes []write, next string) (noOps int, err error) {
	p.Do(p.ctx, "multi")
	first, places := p.Len(), make(map[int]*write, len(writes))
	for i := range writes {
		if w := &writes[i]; w.args != nil {
			p.in(w.db, w.request()...)
			places[p.Len()-1-first] = w
		}
	}
	p.in(a.job.Lease.DB, "set", a.key, next, "px", job.BookkeepingTTL.Milliseconds())
	exec := p.Do(p.ctx, "exec")
	queued, _ := p.Exec(p.ctx) // each command has its error
	replies, err := exec.Slice()
	switch {
	case errors.Is(err, redis.Nil):
		return 0, errAborted
	case redis.HasErrorPrefix(err, "EXECABORT"):
		return 0, a.dropRefused(queued[first:], places)
	case err != nil:
		return 0, err
	}
	for place, reply := range replies {
		w := places[place]
		switch err, failed := reply.(error); {
		case failed && (w == nil || endpoint.IsTransient(err)):
			return 0, err
		case failed, w != nil && w.missedField(reply):
			w.inexact = true
		case w != nil && w.name == "hincrby":
			w.mayBeginField = fmt.Sprint(reply) == string(w.arg(3))
		case w != nil && (w.name == "del" || w.name == "unlink") && !w.recopied && reply == int64(0):
			noOps++
		}
	}
	return noOps, nil
}

// finalRefusals begin replies that are about the target, and not about one command.
var finalRefusals = []string{"OOM", "NOPERM", "NOAUTH", "READONLY", "MISCONF", "NOREPLICAS", "EXECABORT"}

// dropRefused takes the commands that the target does not know out of the batch, and returns
// errAborted. Their keys will be copied instead.
func (a *applier) dropRefused(queued []redis.Cmder, places map[int]*write) error {
	dropped := false
	for place, cmd := range queued {
		err, w := cmd.Err(), places[place]
		if err == nil || dropped && w == nil {
			continue
		}
		final := slices.ContainsFunc(finalRefusals, func(prefix string) bool { return redis.HasErrorPrefix(err, prefix) })
		if w == nil || endpoint.IsTransient(err) || final && !w.isMessage() {
			return err
		}
		a.reportRefusal(w)
		w.args, w.inexact, dropped = nil, true, true
	}
	return errAborted
}

func (a *applier) reportRefusal(w *write) {
	if a.refused[w.name] {
		return
	}
	a.refused[w.name] = true
	consequence := "the keys that it writes are copied anew"
	if len(w.keys) == 0 {
		consequence = "it is left out"
	}
	a.job.Status.Notef("the target refuses %s: %s", strings.ToUpper(w.name), consequence)
}

// readCheckpoint returns the stored checkpoint, which the next commit then expects.
func (a *applier) readCheckpoint(ctx context.Context) (string, error) {
	p := &pipeline{Pipeliner: a.client.Pipeline(), ctx: ctx, db: -1}
	stored := p.in(a.job.Lease.DB, "get", a.key)
	err := p.run()
	a.stored, _ = stored.Val().(string)
	return a.stored, err
}

// pipeline is a pipeline that selects databases as needed.
type pipeline struct {
	redis.Pipeliner
	ctx context.Context
	db  int // -1: not known
}

// in queues a command for a database.
func (p *pipeline) in(db int, args ...any) *redis.Cmd {
	p.selectDB(db)
	return p.Do(p.ctx, args...)
}

func (p *pipeline) selectDB(db int) {
	if db != p.db {
		p.Do(p.ctx, "select", db)
		p.db = db
	}
}

// run sends the commands, and returns the first error. A null reply is none.
func (p *pipeline) run() error {
	commands, err := p.Exec(p.ctx)
	if !endpoint.IsReply(err) {
		return err
	}
	for _, cmd := range commands {
		switch err := cmd.Err(); {
		case cmd.Name() == "select" && endpoint.IsNoSuchDatabase(err):
			return fmt.Errorf("there is no database %v: raise the setting databases", cmd.Args()[1])
		case err != nil && !errors.Is(err, redis.Nil):
			return err
		}
	}
	if errors.Is(err, redis.Nil) {
		return nil
	}
	return err
}
