package coordinator

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file runs the steps of commands that have an intent (command/intent.go). The client's node does that, and the
// slot's leader takes over if the intent stops advancing.

const (
	// maxStepTries bounds how often a step is sent.
	maxStepTries = 3
	// intentPatience is how long an intent has to stand still before it is taken over.
	intentPatience = txn.LockTTL
	// remotePatience is the same for an intent of another site, whose steps may only be late.
	remotePatience = time.Minute
	// stagingPatience is the same for a staging key that is being filled. Giving that up fails its command.
	stagingPatience = 15 * time.Second
)

const (
	errLeftToLeader = command.Fault("UNCERTAIN the command on a very large key has begun, and the cluster will finish it: this node has failed with: ")
	errEndedEarly   = command.Fault("UNCERTAIN the command on a very large key has begun, but the key was flushed or changed in the meantime")
)

// runInSteps runs a range removal that is too large for one write (command/step.go).
func (p *Pipeline) runInSteps(ctx context.Context, c *command.Call) (command.Reply, error) {
	steps := p.sibling()
	replies, err := steps.Ask(ctx, c.BeginTrim())
	if err != nil {
		return command.Reply{}, err
	}
	reply, first := command.ParseTrimmed(&replies[0])
	switch last, err := steps.finishTrim(ctx, c.Key, first); {
	case err != nil:
		return command.Reply{}, errLeftToLeader + command.Fault(p.fault(err))
	case last.ID != first.ID || last.Count == command.FailedCount:
		return command.Reply{}, errEndedEarly
	default:
		return command.ReplyOfTrim(reply, &last), nil
	}
}

// finishTrim runs the remaining steps of a removal, and returns the key's intent after them.
func (p *Pipeline) finishTrim(ctx context.Context, k wire.Key, i version.Intent) (version.Intent, error) {
	for id := i.ID; i.ID == id && i.IsPending(); {
		replies, err := p.askAgain(ctx, command.TrimRequest(k, &i))
		if err != nil {
			return i, err
		}
		_, i = command.ParseTrimmed(&replies[0])
	}
	return i, nil
}

// Finish returns once a key has no pending intent. If the intent stands still, Finish runs the rest of its command.
// It may be called concurrently.
func (p *Pipeline) Finish(ctx context.Context, k wire.Key) error {
	steps := p.sibling()
	share := dblock.Share{Table: p.Share.Table}
	defer share.Release()
	i, err := steps.awaitStandstill(ctx, k, &share)
	switch {
	case err != nil || !i.IsPending():
	case command.IsCopy(&i):
		err = steps.takeOverCopy(ctx, &i)
	case command.IsStaging(&i):
		_, err = steps.Ask(ctx, command.AbandonRequest(k, &i))
	default:
		_, err = steps.finishTrim(ctx, k, i)
	}
	return err
}

// awaitStandstill returns the intent of a key once it is done, or has not advanced for too long. It adds the databases
// of a copy to share, as the client's node has them: pages that were stored during a flush would outlive it.
func (p *Pipeline) awaitStandstill(ctx context.Context, k wire.Key, share *dblock.Share) (version.Intent, error) {
	var last version.Intent
	for since := time.Now(); ; {
		i, progress, err := p.progressOf(ctx, k)
		if err == nil && command.IsCopy(&i) {
			err = p.shareWithCopy(ctx, &i, share)
		}
		if progress.Compare(&last) != 0 {
			last, since = progress, time.Now()
		}
		if err != nil || !i.IsPending() || time.Since(since) >= p.patienceWith(&i) {
			return i, err
		}
		if err := wakeup.Sleep(ctx, intentPatience/4); err != nil {
			return i, err
		}
	}
}

func (p *Pipeline) shareWithCopy(ctx context.Context, i *version.Intent, share *dblock.Share) error {
	pages, err := p.Env.ResumeCopy(i)
	if err != nil {
		return err
	}
	var dbs dblock.Set
	for _, k := range pages.Keys() {
		dbs.Add(k.DB)
	}
	return share.Use(ctx, dbs)
}

func (p *Pipeline) patienceWith(i *version.Intent) time.Duration {
	switch {
	case i.Site != p.Env.SiteName():
		return remotePatience
	case command.IsStaging(i) && !command.IsCopy(i):
		return stagingPatience
	}
	return intentPatience
}

// progressOf returns the intent of a key, and the one that advances with its command: for a copy, that of the destination.
func (p *Pipeline) progressOf(ctx context.Context, k wire.Key) (own, progress version.Intent, _ error) {
	replies, err := p.askAgain(ctx, command.InspectRequest(k))
	if err != nil {
		return own, progress, err
	}
	if own = command.ParseKeyState(&replies[0]).Intent; !command.IsCopy(&own) {
		return own, own, nil
	}
	pages, err := p.Env.ResumeCopy(&own)
	if err != nil {
		return own, progress, err
	}
	err = p.inspectCopy(ctx, pages)
	return own, pages.Destination.Intent, err
}

// askAgain is Ask for requests that may run twice, so it repeats them after a timeout.
func (p *Pipeline) askAgain(ctx context.Context, requests ...command.Request) (replies []command.Reply, err error) {
	for range maxStepTries {
		if replies, err = p.Ask(ctx, requests...); err == nil || !route.IsUnavailable(err) {
			break
		}
	}
	return replies, err
}

// sibling returns another Pipeline of the same client, whose commands are part of no transaction.
func (p *Pipeline) sibling() *Pipeline {
	return &Pipeline{Cluster: p.Cluster, Env: p.Env, Proto: proto.RESP2, Quorum: p.Quorum, By: p.By}
}
