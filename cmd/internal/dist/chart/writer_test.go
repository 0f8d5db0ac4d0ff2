package chart

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// writer sets one new key after another in the background, each until it is acknowledged.
type writer struct {
	client       redis.UniversalClient
	prefix       string
	acknowledged atomic.Int64 // the keys below this number
	stop         func()
}

func startWriter(t *testing.T, client redis.UniversalClient) *writer {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &writer{client: client, prefix: rand.Text(), stop: func() { cancel(); running.Wait() }}
	t.Cleanup(w.stop)
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			if i := w.acknowledged.Load(); client.Set(ctx, w.key(i), i, 0).Err() == nil {
				w.acknowledged.Add(1)
			}
		}
	})
	return w
}

func (w *writer) key(i int64) string { return w.prefix + ":" + strconv.FormatInt(i, 10) }

// awaitWrites waits until some more writes are acknowledged.
func (w *writer) awaitWrites(k *kubernetes) {
	k.t.Helper()
	want := w.acknowledged.Load() + 20
	k.await("writes", func() error {
		if got := w.acknowledged.Load(); got < want {
			return fmt.Errorf("%d of %d are acknowledged", got, want)
		}
		return nil
	})
}

// checkKeys stops the writer, and fails the test if a key that was acknowledged is lost.
func (w *writer) checkKeys(k *kubernetes) {
	k.t.Helper()
	w.stop()
	replies := make([]*redis.StringCmd, w.acknowledged.Load())
	k.await(fmt.Sprint(len(replies), " keys"), func() error {
		pipeline := w.client.Pipeline()
		for i, reply := range replies {
			if reply == nil || reply.Val() == "" {
				replies[i] = pipeline.Get(k.t.Context(), w.key(int64(i)))
			}
		}
		_, err := pipeline.Exec(k.t.Context()) // no answer is not a loss: those keys are read again
		for i, reply := range replies {
			if reply.Err() == redis.Nil || err == nil && reply.Val() != strconv.Itoa(i) {
				k.t.Fatalf("a write is lost: %v", reply)
			}
		}
		return err
	})
}
