package resp

import (
	"fmt"
	"math"
	"strconv"
	"testing"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	// scanSlotMax is how many more keys a SCAN reads to reach the end of a slot.
	scanSlotMax = 1024
	// hashBits are the bits of a cursor below its slot.
	hashBits = 32
)

// TestScanOfOneSlotAnywhere: every call of a SCAN may go to another node, or to
// one that has restarted. This also works inside a slot with many keys, some of which are
// deleted as soon as they are found. It works too for a client that keeps the cursor in a float, as
// programs in JavaScript and Lua do.
func TestScanOfOneSlotAnywhere(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		c := newFake(t, nodes, Options{})
		const keys = 3 * scanSlotMax
		for i := range keys {
			n := c.nodes[0]
			n.do(n.client(), words(fmt.Sprintf("SET {tag}%d v", i)))
		}
		seen, cursor, calls := map[string]int{}, "0", 0
		for ; calls == 0 || cursor != "0"; calls++ {
			if calls > 50 {
				t.Fatalf("the scan does not end; %d keys seen", len(seen))
			}
			n := c.nodes[calls%nodes]
			n.restart(t) // as if the node had restarted
			reply := bulks(n.do(n.client(), words("SCAN "+cursor+" COUNT 10")))
			cursor = reply[0]
			at, err := strconv.ParseFloat(cursor, 64)
			if err != nil {
				t.Fatal(err)
			}
			cursor = fmt.Sprintf("%.14g", at) // as Lua does
			for i, k := range reply[1:] {
				if seen[k]++; i%3 == 0 {
					n.do(n.client(), words("DEL "+k))
				}
			}
		}
		if len(seen) != keys {
			t.Errorf("%d of %d keys were seen in %d calls", len(seen), keys, calls)
		}
		for k, times := range seen {
			if times > 1 {
				t.Fatalf("%s came %d times", k, times)
			}
		}
	}
}

// TestScanCursorOfNothing: with a cursor whose position is gone, or that no node gave out, the
// scan goes on at the start of the cursor's slot.
func TestScanCursorOfNothing(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	n.do(n.client(), words("SET k v"))
	slot := uint64(7629) // of k
	for _, cursor := range []uint64{(slot-1)<<hashBits | 54321, slot, slot<<hashBits | 54321} {
		if got := bulks(n.do(n.client(), words(fmt.Sprintf("SCAN %d", cursor)))); len(got) != 2 || got[1] != "k" {
			t.Errorf("%d: %q", cursor, got)
		}
	}
	for _, cursor := range []uint64{(slot+1)<<hashBits | 54321, slot + 1, math.MaxUint64, math.MaxInt64, ring.Slots << hashBits} {
		if got := bulks(n.do(n.client(), words(fmt.Sprintf("SCAN %d", cursor)))); len(got) != 1 || got[0] != "0" {
			t.Errorf("%d: %q", cursor, got)
		}
	}
}

// Every kind of scan returns each element once, even if the node restarts between its calls, and its
// cursors survive Lua's numbers.
func TestCursorsAcrossRestarts(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const elements = 2*scanSlotMax + 300
	n := newFake(t, 1, Options{}).nodes[0]
	for i := range elements {
		key := fmt.Sprint("e{tag}", i)
		if i < 200 {
			key = fmt.Sprint("e", i)
		}
		n.do(n.client(), words("SET "+key+" v"))
	}
	for name, pair := range map[string]string{"HSET h": " e%d 1", "SADD s": " e%d", "ZADD z": " 1 e%d"} {
		fill := []byte(name)
		for i := range elements {
			fill = fmt.Appendf(fill, pair, i)
		}
		n.do(n.client(), words(string(fill)))
	}
	for _, scan := range []string{"SCAN %s COUNT 20", "HSCAN h %s COUNT 300", "SSCAN s %s COUNT 300", "ZSCAN z %s COUNT 300"} {
		seen := map[string]bool{}
		for cursor, calls := "0", 0; calls == 0 || cursor != "0"; calls++ {
			n.restart(t)
			reply := bulks(n.do(n.client(), words(fmt.Sprintf(scan, cursor)+" MATCH e*")))
			cursor = reply[0]
			if number, _ := strconv.ParseFloat(cursor, 64); fmt.Sprintf("%.14g", number) != cursor {
				t.Fatalf("%s: cursor %s", scan, cursor)
			}
			for _, e := range reply[1:] {
				if e[0] != 'e' {
					continue // a value
				}
				if seen[e] {
					t.Fatalf("%s: %s came twice", scan, e)
				}
				seen[e] = true
			}
		}
		if len(seen) != elements {
			t.Errorf("%s: %d of %d elements", scan, len(seen), elements)
		}
	}
}
