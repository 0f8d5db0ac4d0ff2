package coordinator

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// A page of a scan asks each owner for dead keys only once, however many there are up to the next live key,
// also while an owner is away. The pages together miss no key.
func TestPageOverDeadKeys(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		const keys = 5000
		writes := []quorum.Write{put("{k}a", "v"), put("{k}z", "v")}
		for i := range keys {
			op := put(fmt.Sprint("{k}dead", i), "")
			op.Update.Operation = &always{Kind: replica.Delete}
			writes = append(writes, op)
		}
		r.nodes["n1"].write(writes...)
		time.Sleep(time.Second)
		for _, away := range []string{"", "n3"} {
			r.setDown(away, true)
			found, pages := 0, 0
			for at, done := (keyspace.Position{}), false; !done; pages++ {
				r.count(wire.KindScan)
				page, err := r.nodes["n1"].ScanPage(context.Background(), 0, at, ring.Slots-1, 10)
				if err != nil {
					t.Fatal(err)
				}
				if asked := r.count(wire.KindScan); asked > 2 {
					t.Errorf("page %d has asked %d times", pages, asked)
				}
				found, at, done = found+len(page.Keys), page.Next, page.Done
			}
			if found != 2 || pages < 3 {
				t.Errorf("with %q away: %d keys on %d pages, want 2 on several", away, found, pages)
			}
		}
	})
}
