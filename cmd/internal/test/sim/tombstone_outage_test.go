package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/storage/testenv"
)

// forgetStarts is a pause in which the audits clear the slots that have escaped as a cluster formed.
const forgetStarts = "60s"

// recordAtX leaves a commit record at X, which coordinates the script.
const recordAtX = "X: EVAL redis.call('MSET',KEYS[1],'v',KEYS[2],'v') 2 k {k}2"

// Each of outageScripts leaves a copy of the key k at X, which like Y does not own it, and takes X down. Lines are
// faults, pauses, or commands with their node. A, B and C are the owners.
var outageScripts = map[string][]string{
	"hint":            {"cut B C Y|A X", "2s", "A: SET k v", "crash X", "heal"},
	"old hint":        {"cut B C Y|A X", "2s", "A: SET k v", "heal", "cut B C|X", "70s", "crash X", "heal"},
	"hint of a stray": {"cut A B C|X Y", "60s", "Y: SET k v", "crash X", "heal"},
	"commit record":   {recordAtX, "crash X"},
	"restarts":        {recordAtX, "crash X", "10s", "stop A", "stop B", "stop C", "start A", "start B", "start C"},
	"crashes":         {"stop A", "stop B", "stop C", "start A", "start B", "start C", "10s", recordAtX, "crash X", "10s", "crash A", "crash B", "crash C", "start A", "start B", "start C"},
}

// A member that is down holds up the tombstones of the keys that it may have (invariant: no resurrection),
// and no others outside its own slots (invariant: steady collection).
func TestCollectionDuringAnOutage(t *testing.T) {
	testenv.Medium(t)
	for _, name := range sortedKeys(outageScripts) {
		t.Run(name, func(t *testing.T) {
			inCluster(t, []string{"n1", "n2", "n3", "n4", "n5"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
				if err := c.AwaitSettled(); err != nil {
					t.Fatal(err)
				}
				owners := ownersOf(t, ask, "k")[:3]
				rest := slices.DeleteFunc(slices.Clone(c.Names()), func(n string) bool { return slices.Contains(owners, n) })
				names := map[string]string{"A": owners[0], "B": owners[1], "C": owners[2], "X": rest[0], "Y": rest[1]}
				run := func(lines ...string) { runOutageScript(t, c, ask, names, lines) }
				cellsAt := func(node string) []string {
					disk, err := readDisk(c.Node(node).Disk)
					if err != nil {
						t.Fatal(err)
					}
					return sortedKeys(disk.Cells)
				}
				var others []string
				for i := 0; len(others) < 5; i++ {
					if key := fmt.Sprint("other", i); !slices.Contains(ownersOf(t, ask, key)[:3], names["X"]) {
						others = append(others, key)
					}
				}
				if name == "crashes" { // which lose track of all slots
					others = nil
				}
				run(forgetStarts)
				for _, key := range others {
					run("Y: SET "+key+" old", "1s") // a cut before the last owner has answered would leave a hint at X
				}
				run(outageScripts[name]...)
				run("65s", "A: SET k new", "A: DEL k", "A: DEL {k}2")
				for _, key := range others {
					run("Y: MSET "+key+" v {"+key+"}2 v", "Y: DEL "+key+" {"+key+"}2")
				}
				run("90s")
				for _, owner := range owners {
					if left := slices.DeleteFunc(cellsAt(owner), func(key string) bool { return key == "{k}2" }); !slices.Equal(left, []string{"k"}) {
						t.Errorf("%s has the cells %q, want only k", owner, left)
					}
				}
				run("start X", "60s")
				for _, node := range c.Names() {
					if left := cellsAt(node); len(left) > 0 {
						t.Errorf("in the end %s has the cells %q", node, left)
					}
				}
			})
		})
	}
}

// A crash takes the only cell of a slot from the one owner that knows of its hint. The other owners have the key,
// and its tombstone still has to wait for that hint (invariant: no resurrection).
func TestCrashLosesACellAndItsEscape(t *testing.T) {
	testenv.Medium(t)
	o := Options{Seed: 1, Configure: func(_ string, cfg *config.Config) { cfg.Durability = "interval" }}
	inClusterWith(t, o, []string{"n1", "n2", "n3", "n4"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		succeed(t, c.AwaitSettled())
		owners := ownersOf(t, ask, "k")[:3]
		rest := slices.DeleteFunc(c.Names(), func(n string) bool { return slices.Contains(owners, n) })
		names := map[string]string{"A": owners[0], "B": owners[1], "C": owners[2], "X": rest[0]}
		run := func(lines ...string) { runOutageScript(t, c, ask, names, lines) }
		hasCell := func(role string) bool {
			disk, err := readDisk(c.Node(names[role]).Disk)
			succeed(t, err)
			return len(disk.Cells) > 0
		}
		run(forgetStarts, "stop C", "1s", "A: SET k v", "10ms", "crash A", "1100ms", "crash X")
		if hasCell("A") {
			t.Fatal("the cell has outlasted the crash: the test shows nothing")
		}
		run("start A", "start C", "10s", "A: DGET k R 3", "A: DEL k", "90s", "start X", "60s")
		for role := range names {
			if hasCell(role) {
				t.Errorf("in the end %s has a cell, and GET answers %s", role, FormatReply(ask(names[role], "GET", "k")))
			}
		}
	})
}

func runOutageScript(t *testing.T, c *Cluster, ask func(string, ...string) (any, error), names map[string]string, lines []string) {
	for _, line := range lines {
		pause, err := time.ParseDuration(line)
		if at, command, ok := strings.Cut(line, ": "); ok {
			_, err = ask(names[at], strings.Fields(command)...)
		} else if err != nil {
			for role, name := range names {
				line = strings.ReplaceAll(line, role, name)
			}
			err = c.Fault(line)
		}
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		time.Sleep(pause)
	}
}
