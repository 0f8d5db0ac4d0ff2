package dbcopy

import (
	"context"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// confirmWhileFollowing looks for what no method hears of, whenever the target has caught up and
// once more after Ctrl-C. Until it finds nothing, the status is not "equal".
func confirmWhileFollowing(ctx context.Context, j *job.Job) error {
	c := confirmer{job: j, ends: keys.NewEnds(j)}
	for told := ""; ; {
		if err := j.Status.AwaitUnconfirmed(ctx); err != nil {
			return err
		}
		began := time.Now()
		objection := c.findObjection(ctx)
		// The method has yet to tell of the writes and slot moves during the look, which void it.
		if err := j.Status.AwaitSynced(ctx, time.Now()); err != nil {
			return err
		}
		if !j.Status.Confirm(began, objection) {
			continue
		}
		if objection != "" && objection != told {
			j.Status.Notef("%s", objection)
		}
		if told = objection; objection != "" {
			_ = wakeup.Sleep(ctx, recheckPause) // the next wait returns the error
		}
	}
}

type confirmer struct {
	job  *job.Job
	ends *keys.Ends
	lost keys.Page // by the last look, which may have had to read all names
}

// findObjection says why the two ends are not equal although the target has caught up; "" if they are.
func (c *confirmer) findObjection(ctx context.Context) string {
	if problem := c.job.Evictions.Problem(ctx); problem != "" {
		return "EVICTED: " + problem
	}
	var slots error
	err := c.ends.Run(ctx, func(source, target *keys.Reader) (err error) {
		if slots = source.Endpoint.CheckOwners(ctx, source.Shards()); slots != nil {
			return nil
		}
		if c.lost, err = keys.LostAmong(ctx, source, target, c.lost); err == nil && c.lost.Names == nil {
			c.lost, err = keys.FindLost(ctx, source, target)
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Sprintf("cannot check whether the target has lost keys: %v", err)
	case slots != nil:
		return slots.Error()
	case c.lost.Names != nil:
		return fmt.Sprintf("the target has lost %s in database %d, and perhaps more: stop whatever deletes keys there; "+
			"if nothing in it is needed, empty it and copy again", progress.Quote(c.lost.Names[0]), c.lost.DB)
	}
	return ""
}
