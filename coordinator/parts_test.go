package coordinator

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// The queue of repairs merges repairs of the same key on the same node, keeps others apart,
// copies its keys, and has bounds.
func TestRepairQueue(t *testing.T) {
	var q repairs
	var stats counters
	q.init(&stats)
	a := sampleCell(t, "a", false)
	b, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: version.Actor{ID: 2}, Time: 2}, version.Write{Value: []byte("b")})
	if err != nil {
		t.Fatal(err)
	}
	name := []byte("key")
	read := time.Now()
	q.add("n1", wire.Key{Key: name}, a, read)
	q.add("n1", wire.Key{Key: name}, b, read.Add(-time.Second))
	q.add("n1", wire.Key{Key: name}, a, read)
	q.add("n2", wire.Key{Key: name}, a, read)
	name[0] = 'x'
	all := q.take()
	if len(all) != 2 || len(all[0].cell.Cell.Versions) != 2 || !bytes.Equal(all[0].cell.Key.Key, []byte("key")) {
		t.Fatal(all)
	}
	if !all[0].read.Equal(read.Add(-time.Second)) {
		t.Fatal("what was joined is as old as its oldest part")
	}
	for i := range 2 * maxRepairs {
		q.add("n1", wire.Key{Key: fmt.Append(nil, i)}, a, read)
	}
	if got := len(q.take()); got != maxRepairs || stats.repairsDropped.Load() != maxRepairs {
		t.Fatal(got)
	}
	large := sampleCell(t, strings.Repeat("x", maxRepairBytes/2), false)
	for i := range 5 {
		q.add("n1", wire.Key{Key: fmt.Append(nil, i)}, large, read)
	}
	if got := len(q.take()); got != 1 || q.bytes != 0 {
		t.Fatal(got, q.bytes)
	}
}
