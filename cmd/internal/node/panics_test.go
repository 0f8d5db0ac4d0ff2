package node

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/nodetest"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

func panicsOf(nodes []*Node) (total uint64) {
	for _, n := range nodes {
		total += n.panics.Count()
	}
	return total
}

// plantBugs makes commands panic on keys that end in "bug": DGET and blocking pops while they run, and
// other reads afterwards, when they have found no key.
func plantBugs(n *Node) {
	world := n.resp.Env()
	seen, take := world.Seen, world.Take
	world.Take = func(k waitq.Key, turn waitq.Turn, want waitq.Want, n int) waitq.Share {
		if strings.HasSuffix(k.Name, "bug") {
			panic("planted")
		}
		return take(k, turn, want, n)
	}
	world.Missed = func(k wire.Key) {
		if bytes.HasSuffix(k.Key, []byte("late bug")) {
			panic("planted")
		}
	}
	world.Seen = func(k wire.Key, c *version.Cell) version.Context {
		if bytes.HasSuffix(k.Key, []byte("bug")) {
			panic("planted")
		}
		return seen(k, c)
	}
}

// A panic on any path of a command, at the client's node or at another one, costs the client an
// error or its connection. It is counted, leaves no lock behind and stores no part of a transaction.
func TestPanicsAreContained(t *testing.T) {
	t.Parallel()
	var log nodetest.ErrorLog
	nodes, dials := nodetest.Launcher[*Node](func(ctx context.Context, cfg config.Config) (*Node, error) {
		n, err := launcher(log.Logger())(ctx, cfg)
		if err == nil {
			plantBugs(n)
		}
		return n, err
	}).ServeThree(t)
	if ring.Slot([]byte("a")) == ring.Slot([]byte("b")) {
		t.Fatal("the keys are in one slot")
	}
	const script = `redis.call('SET', '{a}1', 'half') redis.call('SET', '{b}1', 'half') `
	for _, key := range []string{"{a}bug", "{b}bug"} {
		nodetest.SendInline(t, dials[0], "SET "+key+" x")
	}
	nodetest.SendInline(t, dials[0], `RPUSH "{b}list bug" x`)
	for name, c := range map[string]struct {
		multi    bool
		commands [][]any
	}{
		"a read":                {commands: [][]any{{"DGET", "{a}bug"}}},
		"after a read":          {commands: [][]any{{"GET", "{a}late bug"}}},
		"a read beside others":  {commands: [][]any{{"INCR", "{a}n"}, {"INCR", "{b}n"}, {"INCR", "{c}n"}, {"DGET", "{a}bug"}}},
		"one slot":              {multi: true, commands: [][]any{{"SET", "{a}1", "half"}, {"DGET", "{a}bug"}, {"SET", "{a}2", "half"}}},
		"several slots":         {multi: true, commands: [][]any{{"SET", "{a}1", "half"}, {"SET", "{b}1", "half"}, {"DGET", "{a}bug"}}},
		"a script":              {commands: [][]any{{"EVAL", script + `return redis.call('DGET', '{a}bug')`, 0}}},
		"a script that catches": {commands: [][]any{{"EVAL", script + `pcall(redis.pcall, 'DGET', '{b}bug') return 1`, 0}}},
		"after a script's read": {commands: [][]any{{"EVAL", script + `redis.call('DGET', '{b}late bug', 'R', 2) redis.pcall('GET', '{b}late bug') return 1`, 0}}}, // R keeps the key at its leader
		"a script in a MULTI":   {multi: true, commands: [][]any{{"SET", "{a}2", "half"}, {"EVAL", script + `redis.pcall('DGET', '{a}bug')`, 0}}},
		"a blocking pop":        {commands: [][]any{{"BLPOP", "{a}none", "{b}list bug", 5}}},
	} {
		for _, n := range nodes {
			ctx, where := t.Context(), fmt.Sprintf("%s at %s", name, n.cfg.Name)
			client := redis.NewClient(&redis.Options{Addr: n.ports.Plain[0].Addr().String(), MaxRetries: -1, ReadTimeout: time.Minute})
			defer client.Close()
			before, pipe := panicsOf(nodes), client.Pipeline()
			if c.multi {
				pipe = client.TxPipeline()
			}
			for _, words := range c.commands {
				pipe.Do(ctx, words...)
			}
			if _, err := pipe.Exec(ctx); err == nil || err.Error() != "EOF" && !strings.Contains(err.Error(), "internal error on node") {
				t.Errorf("%s: the client gets %v", where, err)
			}
			if panicsOf(nodes) == before {
				t.Errorf("%s: no panic is counted", where)
			}
			if found, err := client.Exists(ctx, "{a}1", "{a}2", "{b}1").Result(); found != 0 || err != nil {
				t.Errorf("%s: %d keys are stored (%v)", where, found, err)
			}
			if err := client.MSet(ctx, "{a}free", 1, "{b}free", 1).Err(); err != nil {
				t.Errorf("%s: the slots are not free: %v", where, err)
			}
		}
	}
	for _, n := range nodes {
		if waiting := n.resp.Stats().Waiting; waiting != 0 {
			t.Errorf("%d clients of %s still wait", waiting, n.cfg.Name)
		}
	}
	if reply := nodetest.SendInline(t, dials[0], `LLEN "{b}list bug"`); reply != ":1" {
		t.Errorf("the list has a length of %s after pops that have failed", reply)
	}
	lines, stacks := strings.Count(log.String(), "level=ERROR"), strings.Count(log.String(), "panic=planted stack=")
	if lines == 0 || lines != stacks || uint64(lines) >= panicsOf(nodes) {
		t.Errorf("%d panics, %d errors in the log, %d of them with a stack:\n%s", panicsOf(nodes), lines, stacks, &log)
	}
}
