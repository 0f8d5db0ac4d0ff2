package coordinator

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

// incrementIfUnchanged is one try of a client's loop over DGET and DPUT with IFCONTEXT. The number is padded to a length.
func incrementIfUnchanged(t *testing.T, do func(line string) string, field string, length int) (isDone bool) {
	read := strings.Fields(do("DGET k" + field)) // *2 $n context *1 $n value
	if len(read) != 6 {
		t.Errorf("DGET answers %.30q", read)
		return true
	}
	n, _ := strconv.Atoi(read[5])
	reply := do(fmt.Sprintf("DPUT k %0*d IFCONTEXT %s%s", length, n+1, read[2], field))
	if reply[0] != '$' {
		t.Errorf("DPUT answers %q", reply)
	}
	return reply != "$-1"
}

func TestConditionalWritesLoseNoIncrement(t *testing.T) {
	t.Parallel()
	const rounds = 10
	for _, c := range []struct {
		name, field string
		length      int
	}{{"string", "", 1}, {"long string", "", 100 << 10}, {"field", " FIELD f", 1}} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, 5, Options{}, func(r *rig) {
				do := r.client()
				do(r.nodes["n1"], "DPUT k 0"+c.field)
				var clients sync.WaitGroup
				for _, n := range r.nodes {
					clients.Go(func() {
						for done := 0; done < rounds; {
							if incrementIfUnchanged(t, func(line string) string { return do(n, line) }, c.field, c.length) {
								done++
							}
						}
					})
				}
				clients.Wait()
				synctest.Wait()
				got := strings.Fields(do(r.nodes["n1"], "DGET k"+c.field))
				if want := fmt.Sprintf("%0*d", c.length, rounds*len(r.nodes)); len(got) != 6 || got[5] != want {
					t.Errorf("the key has %s siblings, and the last is %s", got[3], strings.TrimLeft(got[len(got)-1], "0"))
				}
			})
		})
	}
}

// A second run would meet the first one's write, and answer null although the write is stored.
func TestConditionalWriteOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	for name, copies := range map[string]copyFate{"one copy arrives": oneCopyArrives, "no copy arrives": copiesAreLost} {
		for place, originOf := range origins {
			t.Run(name+"/"+place, func(t *testing.T) {
				withEpochs(t, 5, func(r *epochRig) {
					origin := originOf(r)
					seen := strings.Fields(r.do(origin, "DGET "+ticket))[2]
					reply := r.whileLeaderCrashes(copies, func() string { return r.do(origin, "DPUT "+ticket+" 7 IFCONTEXT "+seen) })
					if !strings.HasPrefix(reply, "$") || reply == "$-1" {
						t.Errorf("the client gets %q", reply)
					}
					r.wantAtAllOwners(ticket, "7")
					r.want("the number of siblings", strings.Fields(r.do(origin, "DGET "+ticket))[3], "*1")
				})
			})
		}
	}
}
