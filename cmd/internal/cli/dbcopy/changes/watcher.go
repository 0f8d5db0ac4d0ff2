package changes

import (
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
	"github.com/dynaring/dynaring/storage/rdb"
)

var (
	errSettingChanged = fmt.Errorf("%w: somebody has changed %s", keys.ErrOutdated, eventSetting)
	errNoCommandStats = errors.New("the reply is empty")
)

// Watcher collects the changes of a database. It is not safe for concurrent use, and of no use
// after an error.
type Watcher struct {
	source  *keys.Reader
	masters []*master
	changed set
	streams streams
	flushed bool // since the last Take
}

// master is what is watched at one shard.
type master struct {
	*subscription
	client     *redis.Client
	tracking   bool   // the subscription does not rely on keyspace events
	configured bool   // the subscription relies on a setting that CONFIG GET shows
	calls      *calls // at the last Sync; nil for dynaring, which announces every change
}

// Watch subscribes to the changes of source. Every write after its return will be reported.
func Watch(ctx context.Context, source *keys.Reader, settings *Settings) (*Watcher, error) {
	w := &Watcher{source: source, changed: set{limit: maxSetBytes}, streams: streams{copied: make(map[Key]streamState)}}
	for i, shard := range source.Shards() {
		m := &master{client: source.Masters()[i]}
		var err error
		if source.Endpoint.Product == endpoint.Dynaring {
			m.subscription, err = subscribe(ctx, shard.Target, (*subscription).subscribeToInvalidations)
		} else {
			err = m.watchRedis(ctx, shard.Target, settings)
		}
		if err != nil {
			w.Close()
			return nil, fmt.Errorf("subscribing to the changes of %s: %w", shard.Target, err)
		}
		w.masters = append(w.masters, m)
		go m.listen(&w.changed)
	}
	return w, nil
}

// watchRedis subscribes, and then reads the counts, which include our own CONFIG SET.
func (m *master) watchRedis(ctx context.Context, server connect.Target, settings *Settings) error {
	if err := m.subscribeToRedis(ctx, server, settings); err != nil {
		return err
	}
	calls, err := readCalls(ctx, m.client)
	if err != nil {
		m.conn.Close()
		return fmt.Errorf("INFO commandstats, without which a FLUSHALL would go unnoticed: %w", err)
	}
	m.calls = &calls
	return nil
}

// subscribeToRedis subscribes in the first way that the server allows.
func (m *master) subscribeToRedis(ctx context.Context, server connect.Target, settings *Settings) (err error) {
	m.subscription, err = subscribe(ctx, server, func(s *subscription) error {
		if err := s.subscribeToEvents(); err != nil {
			return err
		}
		return settings.enableEvents(ctx, server, m.client)
	})
	if m.configured = err == nil; !endpoint.IsRefusal(err) {
		return err
	}
	if m.subscription, err = subscribe(ctx, server, (*subscription).subscribeToInvalidations); !endpoint.IsRefusal(err) {
		m.tracking = true
		return err
	}
	m.subscription, err = subscribe(ctx, server, func(s *subscription) error {
		if err := s.subscribeToEvents(); err != nil {
			return err
		}
		return probeEvents(ctx, s, m.client)
	})
	if endpoint.IsRefusal(err) || errors.Is(err, errEventsOff) {
		return fmt.Errorf("%v: set %s to %s in the server's configuration or parameter group, "+
			"and give the user the rules &* +@pubsub +client|id +client|tracking", err, eventSetting, neededEvents)
	}
	return err
}

// Close ends the subscriptions.
func (w *Watcher) Close() {
	for _, m := range w.masters {
		m.conn.Close()
		<-m.ended
	}
}

// WatchStream makes Sync report changes to the counters and consumer groups of a stream. Call it
// whenever a stream has been read, with its last piece, or nil if that is not known.
func (w *Watcher) WatchStream(stream Key, copied *rdb.StreamData) {
	if w.source.Endpoint.Product != endpoint.Dynaring {
		w.streams.remember(stream, copied)
	}
}

// Sync returns when the next Take includes all writes that were acknowledged before the call: by
// the source or, if that is a replica, by its master.
func (w *Watcher) Sync(ctx context.Context) error {
	if err := w.source.AwaitMasters(ctx); err != nil {
		return err
	}
	var groupsUsed, streamsUsed bool
	for _, m := range w.masters {
		if err := m.checkSubscription(ctx); err != nil {
			return err
		}
		if m.calls == nil {
			continue
		}
		now, err := readCalls(ctx, m.client)
		if err != nil {
			return err
		}
		if reason := now.wholesaleChange(*m.calls); reason != "" {
			w.changed.addAll(reason)
		} else if !m.tracking && now.configSet != m.calls.configSet {
			w.changed.addAll("the source has run CONFIG SET, which may have turned its keyspace events off for a moment")
		}
		w.flushed = w.flushed || now.flushAll > m.calls.flushAll
		groupsUsed = groupsUsed || now.group != m.calls.group
		streamsUsed = streamsUsed || now.stream != m.calls.stream
		*m.calls = now
	}
	switch {
	case !groupsUsed && !streamsUsed:
	case w.streams.overflowed:
		w.changed.addAll("the source has too many streams to watch their consumer groups")
	default:
		if err := w.streams.poll(ctx, w.source, streamsUsed, &w.changed); err != nil {
			return err
		}
	}
	return w.source.CheckServers(ctx)
}

func (m *master) checkSubscription(ctx context.Context) error {
	if err := m.ping(ctx); err != nil || !m.configured {
		return err
	}
	value, err := readEventSetting(ctx, m.client)
	if err == nil && !hasNeededEvents(value) {
		return errSettingChanged
	}
	return err
}

// Take returns the changes since the last call.
func (w *Watcher) Take() Batch {
	batch := w.changed.take()
	batch.Flushed, w.flushed = w.flushed, false
	if batch.All != "" { // the pass over all keys finds the streams again
		w.streams = streams{copied: make(map[Key]streamState)}
	}
	return batch
}

// IsUrgent reports whether Take should be called now, even in the middle of a long scan.
func (w *Watcher) IsUrgent() bool { return w.changed.isUrgent() }
