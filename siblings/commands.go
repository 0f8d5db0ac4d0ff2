package siblings

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// causalContext names the siblings that a read has seen. It is empty if there were none.
type causalContext string

// newCommand returns a command whose first argument is the key by which a cluster client routes it.
func newCommand(ctx context.Context, args ...any) *redis.Cmd {
	cmd := redis.NewCmd(ctx, args...)
	cmd.SetFirstKeyPos(1)
	return cmd
}

var errMalformed = errors.New("DGET has not answered with a context and siblings")

// dget returns the siblings of a key.
func dget(ctx context.Context, client Client, key string) ([]string, causalContext, error) {
	cmd := newCommand(ctx, "dget", key)
	if err := client.Process(ctx, cmd); err != nil {
		return nil, "", err
	}
	reply, _ := cmd.Val().([]any)
	if len(reply) != 2 {
		return nil, "", errMalformed
	}
	seen, hasContext := reply[0].(string)
	values, isList := reply[1].([]any)
	switch {
	case isList && len(values) == 0:
		return nil, "", nil // a deleted key has a context, but IFCONTEXT needs the empty one to create it
	case !isList || !hasContext:
		return nil, "", errMalformed
	}
	texts := make([]string, len(values))
	for i, value := range values {
		text, ok := value.(string)
		if !ok {
			return nil, "", errMalformed
		}
		texts[i] = text
	}
	return texts, causalContext(seen), nil
}

// write is a DPUT or DDEL in place of the siblings that a read has seen.
type write struct {
	key       string
	seen      causalContext
	readErr   error // why the key could not be read, if it is written anyway
	exclusive bool  // it fails with errChanged if the key has other siblings
}

var errChanged = errors.New("the key has changed since it was read")

func (w write) put(ctx context.Context, client Client, value string, ttl time.Duration) error {
	args := []any{"dput", w.key, value}
	switch {
	case ttl == redis.KeepTTL:
		args = append(args, "keepttl")
	case ttl > 0:
		args = append(args, "px", ttl.Milliseconds())
	}
	return w.send(ctx, client, args)
}

func (w write) delete(ctx context.Context, client Client) error {
	if w.seen == "" {
		return w.readErr // a deletion removes only what was read
	}
	return w.send(ctx, client, []any{"ddel", w.key})
}

// send adds the causal context to a command, and sends it.
func (w write) send(ctx context.Context, client Client, args []any) error {
	if err := ctx.Err(); err != nil { // from the client, the same error would be uncertain
		return fmt.Errorf("siblings: writing %q: %w", w.key, err)
	}
	switch {
	case w.exclusive:
		args = append(args, "ifcontext", string(w.seen))
	case w.seen != "":
		args = append(args, "context", string(w.seen))
	}
	switch err := client.Process(ctx, atMostOnce{newCommand(ctx, args...)}); {
	case err == nil:
		return nil
	case w.exclusive && errors.Is(err, redis.Nil):
		return errChanged
	default:
		return fmt.Errorf("siblings: writing %q: %w", w.key, classifyWriteError(err))
	}
}

// atMostOnce is a command that go-redis does not retry after a network error or a timeout. A retry
// of IFCONTEXT would conflict with its own first attempt, and the change would be applied again.
// And a retry that is refused would hide that the first attempt may have been stored.
//
// A cluster client still follows MOVED, ASK and READONLY, which store nothing.
type atMostOnce struct{ *redis.Cmd }

func (atMostOnce) NoRetry() bool { return true }
