package sim

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/sim/memdisk"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Two operators ask two members to leave at the same moment, in a cluster with N+1 nodes. One
// node leaves, and the other operator is told that the second node stays.
func TestTwoLeavesAtOnce(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1)
	simulate(t, func(t *testing.T) {
		c := NewCluster(Options{Seed: 1})
		defer func() {
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		}()
		for _, name := range []string{"n1", "n2", "n3", "n4"} {
			if err := c.Start(name); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.AwaitReady(); err != nil {
			t.Fatal(err)
		}
		for _, other := range []string{"n1", "n3", "n4"} { // so neither n1 nor n2 hears of the other's change before its own
			succeed(t, c.Fault("slow n2 "+other+" 20ms 20ms"))
		}
		var asked sync.WaitGroup
		var said [2]string
		for i := range said {
			asked.Go(func() {
				client := NewClient(c.Net.Host(fmt.Sprint("operator", i), fmt.Sprint("127.0.2.", 10+i)), c.Node(fmt.Sprint("n", i+1)).Addr(), changeLimit)
				defer client.Close()
				said[i] = FormatReply(client.Do("DCLUSTER", "LEAVE", fmt.Sprint("n", i+3)))
			})
		}
		asked.Wait()
		if (said[0] == "OK") == (said[1] == "OK") || !strings.Contains(said[0]+said[1], "stays: another member was asked to leave") {
			t.Errorf("they are told %q and %q", said[0], said[1])
		}
		if err := c.AwaitSettled(); err != nil {
			t.Fatal(err)
		}
		if members, err := Members(c.Net.Host("look", "127.0.2.20"), c.Node("n1").Addr()); err != nil || len(members) != 3 {
			t.Errorf("%v, %v", members, err)
		}
	})
}

// Two nodes were removed while they were dead, and restart when no member is up to tell them.
// They accept writes. When they learn of their removal, they stop and leave a file with the
// writes since the removal, and nothing older.
func TestLateWritesOfRemovedNodes(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1)
	simulate(t, func(t *testing.T) {
		c := NewCluster(Options{Seed: 1})
		defer func() {
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		}()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ask := func(at string, words ...string) string {
			client := NewClient(c.Net.Host("client", "127.0.2.30"), c.Node(at).Addr(), changeLimit)
			defer client.Close()
			return FormatReply(client.Do(words...))
		}
		names := []string{"n1", "n2", "n3", "n4", "n5"}
		for _, name := range names {
			must(c.Start(name))
		}
		must(c.AwaitReady())
		for i := range 30 {
			ask("n1", "SET", fmt.Sprint("old", i), "v")
		}
		time.Sleep(5 * time.Second)
		must(c.Crash("n4", false, 0))
		must(c.Crash("n5", false, 0))
		time.Sleep(20 * time.Second)
		for _, remove := range [][]string{{"n4"}, {"n5"}, {"n5", "FORCE"}} {
			said := ask("n1", append([]string{"DCLUSTER", "REMOVE"}, remove...)...)
			if refused := len(remove) == 1 && remove[0] == "n5"; refused != strings.Contains(said, "repeat the command with --force") {
				t.Errorf("remove %v: %s", remove, said)
			}
			time.Sleep(time.Second)
		}
		for _, name := range names[:3] {
			must(c.Crash(name, false, 0))
		}
		must(c.Start("n4"))
		must(c.Start("n5"))
		time.Sleep(10 * time.Second)
		taken := 0
		for i := range 30 {
			if ask("n4", "SET", fmt.Sprint("late", i), "v") == "OK" {
				taken++
			}
		}
		for _, name := range names[:3] {
			must(c.Start(name))
		}
		time.Sleep(30 * time.Second)
		found := map[string]bool{}
		for _, name := range names[3:] {
			var gone *gossip.RemovedError
			if err := c.Ended(name); !errors.As(err, &gone) {
				t.Fatalf("%s has ended with %v", name, err)
			}
			c.forget(c.Node(name))
			f, err := c.Node(name).Disk.FS().Open(memdisk.DataDir + ".removed-" + gone.At.UTC().Format("20060102T150405") + ".resp")
			must(err)
			b, err := io.ReadAll(f)
			must(errors.Join(err, f.Close()))
			if strings.Contains(string(b), "old") {
				t.Errorf("%s: the file has what was there before:\n%s", name, b)
			}
			for i := range 30 {
				if key := fmt.Sprint("late", i); strings.Contains(string(b), key+"\r\n$1\r\nv\r\n") {
					found[key] = true
				}
			}
		}
		if taken == 0 || len(found) != taken {
			t.Errorf("they took %d writes, and tell of %d", taken, len(found))
		}
	})
}
