package stats

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage/histogram"
)

// Kind is a class of commands whose latencies are comparable.
type Kind uint8

// The kinds of commands.
const (
	KindOther       Kind = iota // connection and administration, WAIT, and refused commands
	KindRead                    // of keys
	KindWrite                   // of keys
	KindTransaction             // EXEC
	KindScript                  // scripts and functions
	KindBlocking                // commands that may wait for a key
	KindKeyspace                // SCAN, DBSIZE, FLUSHALL and the like
	KindPubSub

	NumKinds
)

// String returns the kind as metrics name it.
func (k Kind) String() string {
	return [NumKinds]string{"other", "read", "write", "transaction", "script", "blocking", "keyspace", "pubsub"}[k]
}

// KindCounts counts the commands of one batch, by kind.
type KindCounts [NumKinds]int32

// Traffic counts commands and the latency that their clients saw. Unlike the other counters it is
// never reset, so that the difference between two readings is always meaningful.
type Traffic struct {
	Latency [NumKinds]histogram.Histogram
	Errors  atomic.Int64 // commands that were answered with an error
}

// AddBatch counts commands whose replies are sent together, so that each has taken the whole time.
func (t *Traffic) AddBatch(commands *KindCounts, failed int64, took time.Duration) {
	for kind, n := range commands {
		if n > 0 {
			t.Latency[kind].Add(took, int64(n))
		}
	}
	if failed > 0 {
		t.Errors.Add(failed)
	}
}
