package connect

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// refusalHook keeps the reply with which a node refuses a connection before it closes it. The client
// library takes any error reply to its HELLO for a server that lacks the command, goes on, and
// reports only the end of the connection.
type refusalHook struct{}

func (refusalHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if cmd.Name() == "hello" && (redis.HasErrorPrefix(err, "DENIED") || redis.IsMaxClientsError(err)) {
			return errors.New(err.Error()) // not a reply any more, so the library gives up
		}
		return err
	}
}

func (refusalHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (refusalHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
