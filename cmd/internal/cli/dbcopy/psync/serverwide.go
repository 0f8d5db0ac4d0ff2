package psync

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// flushTimeout bounds a FLUSHALL of the target. One that is given up too early may go on, and
// delete keys that are written later.
const flushTimeout = time.Hour

// applyServerWide applies a transaction that has a command on whole databases or on functions.
// A target cannot commit those together with a checkpoint. They are run alone, in a form that may
// be repeated, and the keys that the transaction writes besides are copied anew.
func (f *follower) applyServerWide(ctx context.Context, writes []write, from position) error {
	f.doubts.addAll(writes, from)
	for _, w := range writes {
		var err error
		switch w.name {
		case "swapdb":
			err = resyncError{"the source has run SWAPDB"}
		case "cluster", "trimslots": // the steps of an atomic slot migration
			err = errSlotsMoved
		case "flushall", "flushdb", "sflush":
			err = f.applyFlush(ctx, w.command)
		case "function", "script":
			err = f.applyFunction(ctx, w.command)
		}
		if err != nil {
			return err
		}
	}
	f.job.Status.Changed(len(writes))
	return f.applyBatch(ctx, batch{from: from, to: f.stream.at})
}

func (f *follower) applyFlush(ctx context.Context, c command) error {
	databases := f.job.Databases
	if c.name == "flushdb" {
		databases = loader.Databases{c.db}
	}
	if err := retry(ctx, func() error { return f.job.CheckFlush(ctx, databases) }); err != nil {
		return err
	}
	if f.master.slots != "" {
		return resyncError{"one of the source's masters was flushed"}
	}
	f.job.Status.Notef("the source has run %s: emptying %s of the target", strings.ToUpper(c.name), databases)
	checkpoints, err := eraseTarget(ctx, f.job, databases)
	if checkpoints {
		f.applier.stored = ""
	}
	return err
}

func (f *follower) applyFunction(ctx context.Context, c command) error {
	args, subcommand := c.request(), strings.ToLower(string(c.arg(1)))
	switch {
	case c.name == "function" && subcommand == "load":
		args = []any{"function", "load", "replace", args[len(args)-1]}
	case subcommand == "restore" && c.findOption(3, "flush") < 0:
		args = []any{"function", "restore", c.arg(2), "replace"}
	}
	err := runAlone(ctx, f.job.To, 0, args...)
	if endpoint.IsReply(err) {
		if !redis.HasErrorPrefix(err, "Library not found") {
			f.job.Status.Fail(0, slices.Concat(c.args[0], []byte(" "), c.arg(1)), err)
		}
		return nil
	}
	return err
}

// runAlone runs a command in the target, again if its reply is lost.
func runAlone(ctx context.Context, target endpoint.Endpoint, db int, args ...any) error {
	client := target.OpenServer(db)
	defer client.Close()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	return retry(ctx, func() error { return client.WithTimeout(flushTimeout).Do(ctx, args...).Err() })
}
