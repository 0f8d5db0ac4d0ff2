package resp

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/storage/version"
)

// TestFlushLeavesNothing: FLUSHALL deletes siblings and counters, on all nodes and in several pages.
func TestFlushLeavesNothing(t *testing.T) {
	c := newFake(t, 3, Options{})
	n := c.nodes[0]
	ss := n.client()
	const keys = 50
	for i := range keys {
		n.do(ss, words(fmt.Sprintf("SET k%d v", i)))
	}
	n.do(ss, words("DPUT s one"), words("DPUT s two"), words("INCR n"))
	if got := string(n.do(ss, words("FLUSHALL ASYNC"), words("DBSIZE"), words("KEYS *"))); got != "+OK\r\n:0\r\n*0\r\n" {
		t.Error(got)
	}
	for i := range keys {
		if got := string(n.do(ss, words(fmt.Sprintf("GET k%d", i)))); got != "$-1\r\n" {
			t.Errorf("k%d: %q", i, got)
		}
	}
	for k, cell := range c.cells {
		if left := cell.Siblings(n.time().UnixMilli()); len(left) > 0 {
			t.Errorf("%s: %v", k, left)
		}
	}
	if got := string(n.do(ss, words("INCR n"), words("SET k0 new"), words("GET k0"))); got != ":1\r\n+OK\r\n$3\r\nnew\r\n" {
		t.Error(got)
	}
}

// TestFlushThatFails: a flush that could not delete a key does not say OK, and is finished before any client sees a key.
func TestFlushThatFails(t *testing.T) {
	c := newFake(t, 2, Options{})
	n := c.nodes[0]
	ss := n.client()
	n.do(ss, words("SET a v"), words("SET b v"), words("SET c v"))
	for _, node := range c.nodes {
		node.fault = func(op string, key []byte) error {
			if op == "write" && string(key) == "b" {
				return errDisk
			}
			return nil
		}
	}
	if got := string(n.do(ss, words("FLUSHALL"))); !strings.HasPrefix(got, "-UNCERTAIN") {
		t.Error(got)
	}
	for _, node := range c.nodes {
		node.fault = nil
	}
	var recovery sync.WaitGroup
	t.Cleanup(recovery.Wait)
	recovery.Go(func() { n.server.opts.DatabaseLocks.Run(t.Context(), n.server.FinishFlush) })
	if got := string(n.do(ss, words("GET b"), words("DBSIZE"))); got != "$-1\r\n:0\r\n" {
		t.Error(got)
	}
	for _, name := range []string{command.Wipe, command.FlushRecord, command.Drop, command.Cell} {
		if got := string(n.do(ss, words(name+" b x"))); !strings.HasPrefix(got, "-ERR unknown command") {
			t.Errorf("%s is for clients: %s", name, got)
		}
	}
}

// A sweep that another member overtakes after it has confirmed a page must not run its DEL of a hash with counter fields.
func TestOvertakenSweepSparesCounters(t *testing.T) {
	c := newFake(t, 1, Options{})
	n := c.nodes[0]
	ss := n.client()
	n.do(ss, words("HINCRBY h f 1"))
	n.fault = func(_ string, key []byte) error {
		if string(key) == "h" { // from now on, the hash stands for one that was written after the flush
			c.mu.Lock()
			defer c.mu.Unlock()
			maps.DeleteFunc(c.cells, func(name string, _ *version.Cell) bool { return command.IsFlushRecord([]byte(name)) })
		}
		return nil
	}
	if got := string(n.do(ss, words("FLUSHDB"), words("HGET h f"))); got != "+OK\r\n$1\r\n1\r\n" {
		t.Errorf("%q", got)
	}
}

// A small flush writes no redo record.
func TestSmallFlushHasNoRecord(t *testing.T) {
	c := newFake(t, 2, Options{})
	n := c.nodes[0]
	if got := string(n.do(n.client(), words("FLUSHDB"), words("MSET a 1 b 2"), words("FLUSHDB"), words("DBSIZE"))); got != "+OK\r\n+OK\r\n+OK\r\n:0\r\n" {
		t.Errorf("%q", got)
	}
	if len(c.cells) != 2 {
		t.Errorf("the cells are %q", slices.Collect(maps.Keys(c.cells)))
	}
}
