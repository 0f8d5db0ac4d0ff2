package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// elementsOf returns the elements of a list, without their lengths.
func elementsOf(reply string) (all []string) {
	for w := range strings.FieldsSeq(reply) {
		if strings.HasPrefix(w, "e") {
			all = append(all, w)
		}
	}
	return all
}

// Workers that take jobs from one list, each to a list of its own in another slot, get each job
// once, in order.
func TestWorkersShareJobs(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		const jobs = 50
		for i := range jobs {
			do(r.nodes["n1"], fmt.Sprintf("LPUSH todo e%02d", i))
		}
		r.everywhere(func(n *node) {
			for got := ""; got != "$-1"; {
				if got = do(n, "RPOPLPUSH todo doing-"+n.name); !strings.HasPrefix(got, "$") {
					t.Error(got)
				}
			}
		})
		var done []string
		for _, name := range r.names {
			own := elementsOf(do(r.nodes[name], "LRANGE doing-"+name+" 0 -1"))
			if slices.Reverse(own); !slices.IsSorted(own) {
				t.Error(own)
			}
			done = append(done, own...)
		}
		if slices.Sort(done); len(done) != jobs || len(slices.Compact(done)) != jobs {
			t.Errorf("%d jobs were done %d times: %q", jobs, len(done), done)
		}
	})
}

// While many clients move elements between lists, each stays in exactly one.
func TestElementsAreNotLost(t *testing.T) {
	t.Parallel()
	for _, tag := range []string{"{l}", "l"} {
		bubble(t, 5, Options{}, func(r *rig) {
			do := r.client()
			const lists = 4
			want := []string{"e0", "e1", "e2", "e3", "e4"}
			do(r.nodes["n1"], fmt.Sprintf("RPUSH %s0 %s", tag, strings.Join(want, " ")))
			sides := []string{"LEFT", "RIGHT"}
			r.everywhere(func(n *node) {
				for range 100 {
					line := fmt.Sprintf("LMOVE %s%d %s%d %s %s", tag, rand.IntN(lists), tag, rand.IntN(lists), sides[rand.IntN(2)], sides[rand.IntN(2)])
					if got := do(n, line); !strings.HasPrefix(got, "$") {
						t.Error(line, got)
					}
				}
			})
			var found []string
			for i := range lists {
				found = append(found, elementsOf(do(r.nodes["n1"], fmt.Sprintf("LRANGE %s%d 0 -1", tag, i)))...)
			}
			if slices.Sort(found); !slices.Equal(found, want) {
				t.Error(tag, found)
			}
		})
	}
}

// SORT reads keys of many slots, whichever node it is sent to. One of another kind is as good as none.
func TestSortByKeysElsewhere(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do, n1 := r.client(), r.nodes["n1"]
		for i := range 8 {
			do(n1, fmt.Sprintf("RPUSH l %d", i))
			do(n1, fmt.Sprintf("SET weight-%d %d", i, 10-i))
			do(n1, fmt.Sprintf("HSET about-%d name e%d", i, i))
			do(n1, fmt.Sprintf("RPUSH list-%d x", i))
		}
		for _, name := range r.names {
			const line = "SORT l BY weight-* GET about-*->name GET about-* GET list-*->name LIMIT 0 2"
			if got := do(r.nodes[name], line); got != "*6 $2 e7 $-1 $-1 $2 e6 $-1 $-1" {
				t.Errorf("%s: %s", name, got)
			}
		}
		do(r.nodes["n2"], "SORT l DESC STORE sorted")
		if got := do(r.nodes["n3"], "LRANGE sorted 0 1"); got != "*2 $1 7 $1 6" {
			t.Error(got)
		}
	})
}
