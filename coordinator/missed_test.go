package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
)

// An owner that has missed an increment and a deletion deletes what a client has seen
// elsewhere. It has to read the key first: otherwise its tombstone would not cover the
// increment, which would come back.
func TestDeletionOfWhatWasMissed(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		change := func(node string, c replica.Change, seen *version.Context) {
			t.Helper()
			w := r.nodes[node].write(quorum.Write{Seen: seen, Update: replica.Update{Key: key("k"), Operation: (*always)(&c)}})
			if w[0].Err != nil {
				t.Fatal(w[0].Err)
			}
			time.Sleep(time.Second)
		}
		edit := func(c version.FieldChange) replica.Change {
			c.Name = []byte("f")
			return replica.Change{Kind: replica.Edit, Edit: &version.Edit{Kind: version.Hash, Changes: []version.FieldChange{c}}}
		}
		change("n1", edit(version.FieldChange{Value: []byte("2")}), nil)
		r.setDown("n3", true)
		change("n1", edit(version.FieldChange{Add: true, By: 7}), nil)
		change("n1", replica.Change{Kind: replica.Delete}, nil)
		r.setDown("n3", false)
		seen := r.nodes["n1"].holds("k").Context()
		change("n3", replica.Change{Kind: replica.Delete, Context: &seen}, &seen)
		for _, n := range r.nodes {
			if v, ok := n.holds("k").View(time.Now().UnixMilli()); ok {
				t.Errorf("at %s, the hash is there again, with %d fields", n.name, v.Len())
			}
		}
	})
}

// A scan at an owner that has missed removals and additions finds all that was there before,
// and still is.
func TestScanOfWhatChanged(t *testing.T) {
	testenv.Medium(t)
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		rng := rand.New(rand.NewPCG(1, 2))
		for k := range 60 {
			all := make([]string, 1+rng.IntN(400))
			for i := range all {
				all[i] = fmt.Sprintf("m%0120d", i)
			}
			do(r.nodes["n1"], fmt.Sprint("SADD ", k, " ", strings.Join(all, " ")))
			time.Sleep(time.Second)
			r.setDown("n3", true)
			stay := all[rng.IntN(len(all)):]
			if gone := all[:len(all)-len(stay)]; len(gone) > 0 {
				do(r.nodes["n1"], fmt.Sprint("SREM ", k, " ", strings.Join(gone, " ")))
			}
			if rng.IntN(2) == 0 {
				do(r.nodes["n2"], fmt.Sprint("SADD ", k, " x y z"))
			}
			r.setDown("n3", false)
			found := map[string]bool{}
			for cursor, count := "0", 1+rng.IntN(20); cursor != "0" || len(found) == 0; {
				answer := strings.Fields(do(r.nodes[fmt.Sprint("n", 1+rng.IntN(3))], fmt.Sprint("SSCAN ", k, " ", cursor, " COUNT ", count)))
				cursor, found[""] = answer[2], true
				for _, word := range answer[4:] {
					found[word] = true
				}
			}
			missed := slices.DeleteFunc(slices.Clone(stay), func(m string) bool { return found[m] })
			if len(missed) > 0 {
				t.Errorf("of %d members, %d were removed; of the others, %d are not found", len(all), len(all)-len(stay), len(missed))
			}
		}
	})
}
