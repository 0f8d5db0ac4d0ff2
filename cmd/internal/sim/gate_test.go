package sim

import (
	"strings"
	"testing"
	"time"
)

// The version gate: a feature is refused while a member cannot store it, and allowed once all are
// upgraded. After its first use no older node can join, even when all members have restarted.
func TestVersionGate(t *testing.T) {
	inCluster(t, []string{"n1", "n2"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		apply := func(steps ...string) {
			t.Helper()
			for _, step := range steps {
				if err := c.Fault(step); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.AwaitSettled(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second) // gossip spreads the versions
		}
		useVersion4 := func() error {
			_, err := ask("n1", "SADD", "set", strings.Repeat("m", 100_000)) // longer than --max-key
			return err
		}
		wantRefusedJoin := func(name string) {
			t.Helper()
			c.opts.Older, c.made = 3, c.made+c.made%2 // nodes of even number start as older ones
			err := c.Start(name)
			c.opts.Older = 0
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			if err := c.Ended(name); err == nil || !strings.Contains(err.Error(), "upgrade "+name+" one release at a time") {
				t.Fatalf("%s speaks only version 3, and ends with %v", name, err)
			}
			c.forget(c.Node(name))
		}

		apply("stop n2", "speak n2 3 3", "start n2")
		if err := useVersion4(); err == nil || !strings.Contains(err.Error(), "upgrade the others first") {
			t.Fatalf("beside a member of version 3: %v", err)
		}

		apply("stop n2", "speak n2 3 4", "start n2")
		if err := useVersion4(); err != nil {
			t.Fatalf("after the upgrade: %v", err)
		}
		apply()
		wantRefusedJoin("old1")

		apply("stop n1", "stop n2", "start n1", "start n2")
		wantRefusedJoin("old2")
	})
}
