package coordinator

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
)

const errPartlyRemoved = command.Fault("UNCERTAIN only a part of the range is known to be removed: it is removed in steps, and one has failed with: ")

// runInSteps runs a range removal that is too large for one write (command/step.go).
func (p *Pipeline) runInSteps(ctx context.Context, c *command.Call) (sum command.Reply, err error) {
	steps := p.sibling()
	for rest := c.Args; rest != nil; {
		replies, err := steps.Ask(ctx, c.StepRequest(rest))
		if err != nil && !sum.IsNull() {
			err = errPartlyRemoved + command.Fault(p.fault(err))
		}
		if err != nil {
			return command.Reply{}, err
		}
		sum, rest = command.AddStep(&sum, &replies[0])
	}
	return sum, nil
}

// sibling returns another Pipeline of the same client, whose commands are part of no transaction.
func (p *Pipeline) sibling() *Pipeline {
	return &Pipeline{Cluster: p.Cluster, Env: p.Env, Proto: proto.RESP2, Quorum: p.Quorum, By: p.By}
}
