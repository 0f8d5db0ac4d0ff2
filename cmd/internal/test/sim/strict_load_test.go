package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/vote"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// This file is a load on strict keys whose replies show what each write has seen.

// strictWorkload is one way to write a strict key. In its commands, KEY and OTHER are keys of different slots, and ID is unique.
type strictWorkload struct {
	name, prepare, commands string
	// listsIDs says that the last reply lists the IDs of all writes that this one has seen. Otherwise it is something that two
	// writes get only if neither has seen the other.
	listsIDs bool
}

const (
	addAndList = "redis.call('sadd',KEYS[1],ARGV[1])return(redis.call('smembers',KEYS[1]))"
	fillQueue  = "while(redis.call('llen',KEYS[1])<1000)do(redis.call)('rpush',KEYS[1],redis.call('llen',KEYS[1]))end"
	// logElsewhere has only the order that its strict key gives it, and declares no key.
	logElsewhere = "redis.call('sadd',ARGV[2],ARGV[3])redis.call('incr',ARGV[1])return(redis.call('smembers',ARGV[2]))"
)

var strictWorkloads = []strictWorkload{
	{name: "counter", commands: "INCR KEY"},
	{name: "field", commands: "HINCRBY KEY sold 1"},
	{name: "string", prepare: "SET KEY first", commands: "SET KEY ID GET"},
	{name: "queue", prepare: "EVAL " + fillQueue + " 1 KEY", commands: "LPOP KEY"},
	{name: "multi", commands: "MULTI; RPUSH KEY ID; LRANGE KEY 0 -1; EXEC", listsIDs: true},
	{name: "two-slots", commands: "MULTI; INCR OTHER; HSET KEY ID x; HKEYS KEY; EXEC", listsIDs: true},
	{name: "script", commands: "EVAL " + addAndList + " 1 KEY ID", listsIDs: true},
	{name: "undeclared", commands: "EVAL " + logElsewhere + " 0 KEY OTHER ID", listsIDs: true},
}

// strictWrite is one attempt of a client.
type strictWrite struct {
	id, node     string
	began, ended time.Duration
	reply        any
	err          error
}

func (w strictWrite) String() string {
	return fmt.Sprintf("%s at %s from %v to %v", w.id, w.node, w.began, w.ended)
}

func (w strictWrite) hasSeen(other strictWrite) bool {
	return slices.Contains(w.reply.([]any), any(other.id))
}

// strictKey is a workload on its own key, with its history.
type strictKey struct {
	strictWorkload
	key, other string
	writes     []strictWrite
}

func (k *strictKey) expand(commands, id string) [][]string {
	return expandCommands(commands, strings.NewReplacer("KEYS", "KEYS", "KEY", k.key, "OTHER", k.other, "ID", id))
}

type strictLoad struct {
	*siteRun
	keys    []*strictKey
	began   time.Time
	running sync.WaitGroup

	mu     sync.Mutex // guards the keys' writes too
	lastID int
}

// makeStrict makes the keys that begin with stock: strict.
func (s *siteRun) makeStrict() {
	s.t.Helper()
	succeed(s.t, s.AwaitSettled())
	s.await("eu1", "CONFIG SET strict-prefixes stock:", "OK")
}

// newStrictLoad gives each workload a key with a hash tag that tag returns.
func newStrictLoad(s *siteRun, tag func() string) *strictLoad {
	s.makeStrict()
	l := &strictLoad{siteRun: s}
	for _, w := range strictWorkloads {
		k := &strictKey{strictWorkload: w, key: "stock:" + tag() + w.name, other: "log:" + w.name}
		if w.prepare != "" {
			_, err := lastReply(s.client("eu1").Pipeline(k.expand(w.prepare, "")...))
			succeed(s.t, err)
		}
		l.keys = append(l.keys, k)
	}
	return l
}

// runDuring has each key written through all of some nodes, with pauses of up to some length, until an event is over.
func (l *strictLoad) runDuring(rng *rand.Rand, nodes []string, pause time.Duration, event func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	defer l.running.Wait()
	defer cancel()
	l.began = time.Now()
	for _, k := range l.keys {
		for _, node := range nodes {
			client, rng := NewClient(l.clientHost, l.Node(node).Addr(), 15*time.Second), rand.New(rand.NewPCG(rng.Uint64(), 0))
			l.running.Go(func() {
				defer client.Close()
				for time.Sleep(memnet.Between(rng, 0, pause)); ctx.Err() == nil; time.Sleep(memnet.Between(rng, 0, pause)) {
					l.write(k, node, client)
				}
			})
		}
	}
	event()
}

func (l *strictLoad) write(k *strictKey, node string, client *Client) {
	l.mu.Lock()
	l.lastID++
	w := strictWrite{id: fmt.Sprint("w", l.lastID), node: node, began: time.Since(l.began)}
	l.mu.Unlock()
	w.reply, w.err = lastReply(client.Pipeline(k.expand(k.commands, w.id)...))
	if replies, ok := w.reply.([]any); ok && strings.HasPrefix(k.commands, "MULTI") {
		w.reply, w.err = lastReply(replies, nil)
	}
	w.ended = time.Since(l.began)
	l.mu.Lock()
	defer l.mu.Unlock()
	k.writes = append(k.writes, w)
}

// check checks the invariant of strict keys, and that no write is seen which was refused. It returns how many are acknowledged.
func (l *strictLoad) check() (acknowledged int) {
	l.t.Helper()
	for _, k := range l.keys {
		acked := slices.DeleteFunc(slices.Clone(k.writes), func(w strictWrite) bool { return w.err != nil || w.reply == nil })
		acknowledged += len(acked)
		if err := k.findViolation(acked); err != nil {
			l.t.Errorf("%s: %v", k.key, err)
		}
	}
	return acknowledged
}

func (k *strictKey) findViolation(acked []strictWrite) error {
	for i, a := range acked {
		for _, b := range acked[:i] {
			if k.listsIDs && !a.hasSeen(b) && !b.hasSeen(a) || !k.listsIDs && a.reply == b.reply {
				return fmt.Errorf("neither write has seen the other: %v, and %v", a, b)
			}
		}
	}
	for _, w := range k.writes {
		isSeen := func(later strictWrite) bool { return later.hasSeen(w) }
		if k.listsIDs && w.err != nil && outcome(nil, w.err) == Failed && slices.ContainsFunc(acked, isSeen) {
			return fmt.Errorf("%v is stored, but has answered %v", w, w.err)
		}
	}
	return nil
}

// conflicts returns how many writes say that an owner has refused its vote.
func (l *strictLoad) conflicts() (n int) {
	for _, k := range l.keys {
		for _, w := range k.writes {
			if w.err != nil && strings.Contains(w.err.Error(), vote.ErrConflict.Error()) {
				n++
			}
		}
	}
	return n
}

// wantNoErrors fails the test if a client of some nodes has got an error.
func (l *strictLoad) wantNoErrors(nodes []string) {
	l.t.Helper()
	for _, k := range l.keys {
		at := slices.IndexFunc(k.writes, func(w strictWrite) bool { return w.err != nil && slices.Contains(nodes, w.node) })
		if at >= 0 {
			l.t.Errorf("%s: %v: %v", k.key, k.writes[at], k.writes[at].err)
		}
	}
}
