package changes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

const (
	eventSetting = "notify-keyspace-events"
	// neededEvents are all classes of writes, on the channels __keyevent@DB__:EVENT.
	neededEvents = "AE"

	// restoreTimeout bounds how long the end of a copy waits for a server.
	restoreTimeout = 3 * time.Second
)

// Settings remembers where notify-keyspace-events was changed, across lost connections.
type Settings struct {
	notef     func(format string, args ...any)
	originals map[string]original // by address
}

type original struct {
	server connect.Target
	value  string
}

// NewSettings returns Settings that tell the user by notef what they do.
func NewSettings(notef func(format string, args ...any)) *Settings {
	return &Settings{notef: notef, originals: make(map[string]original)}
}

// enableEvents adds the needed events to those that the server publishes.
func (s *Settings) enableEvents(ctx context.Context, server connect.Target, client *redis.Client) error {
	value, err := readEventSetting(ctx, client)
	if err != nil || hasNeededEvents(value) {
		return err
	}
	if err := client.ConfigSet(ctx, eventSetting, value+neededEvents).Err(); err != nil {
		return err
	}
	s.originals[server.Addr()] = original{server, value}
	s.notef("%s: adding %s to %s until the copy ends; it was %s", server, neededEvents, eventSetting, progress.Quote(value))
	return nil
}

// Restore undoes the changes, or says how to.
func (s *Settings) Restore(ctx context.Context) {
	for _, o := range s.originals {
		client := o.server.Client(restoreTimeout)
		if err := client.ConfigSet(context.WithoutCancel(ctx), eventSetting, o.value).Err(); err != nil {
			s.notef("%s: %v: if it still runs, send it CONFIG SET %s %s", o.server, err, eventSetting, progress.Quote(o.value))
		}
		client.Close()
	}
}

func readEventSetting(ctx context.Context, client *redis.Client) (string, error) {
	values, err := client.ConfigGet(ctx, eventSetting).Result()
	return values[eventSetting], err
}

// hasNeededEvents takes a reply of CONFIG GET, which abbreviates all classes as A.
func hasNeededEvents(value string) bool {
	return strings.Contains(value, "A") && strings.Contains(value, "E")
}

// probeWrites cause one event of each class that clients can cause, and leave no key.
var probeWrites = [][]any{
	{"set", "x"}, {"del"}, {"rpush", "x"}, {"del"}, {"sadd", "x"}, {"del"},
	{"hset", "x", "x"}, {"del"}, {"zadd", 0, "x"}, {"del"},
}

var errEventsOff = errors.New("keyspace events are off")

// probeEvents finds out by writes whether a server publishes the needed events. s must be
// subscribed to them, and not yet listen.
func probeEvents(ctx context.Context, s *subscription, client *redis.Client) error {
	name, err := findLocalName(ctx, client)
	if err != nil {
		return err
	}
	_, err = client.TxPipelined(ctx, func(tx redis.Pipeliner) error {
		for _, write := range probeWrites {
			tx.Do(ctx, append([]any{write[0], name}, write[1:]...)...)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("writing a probe key: %w", err)
	}
	heard, err := s.countEvents(name)
	if err == nil && heard < len(probeWrites) {
		return errEventsOff
	}
	return err
}

// findLocalName returns an unused key name, in a hash slot of this master if it has a cluster.
func findLocalName(ctx context.Context, client *redis.Client) (string, error) {
	for {
		name := job.BookkeepingPrefix + "probe:" + rand.Text()
		if err := client.Exists(ctx, name).Err(); !redis.HasErrorPrefix(err, "MOVED") {
			return name, err
		}
	}
}
