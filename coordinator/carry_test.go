package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/testenv"
)

// This file tests the invariant: no dropped sibling.

// shop sends commands to one node, and checks their replies.
type shop struct {
	*rig
	do func(line string) string
}

func (r *rig) shop(node string) shop {
	do := r.client()
	return shop{r, func(line string) string { return do(r.nodes[node], line) }}
}

func (s shop) want(line, reply string) {
	s.t.Helper()
	if got := s.do(line); got != reply {
		s.t.Fatalf("%.80s: %.200s, want %s", line, got, reply)
	}
}

// put sends writes, and returns the context in the last reply.
func (s shop) put(lines ...string) (context string) {
	s.t.Helper()
	for _, line := range lines {
		reply := s.do(line)
		if !strings.Contains("$+:", reply[:1]) {
			s.t.Fatalf("%.80s: %s", line, reply)
		}
		_, context, _ = strings.Cut(reply, " ")
		time.Sleep(time.Millisecond)
	}
	return context
}

// wantSiblings checks the values in the reply to a DGET.
func (s shop) wantSiblings(dget string, want ...string) {
	s.t.Helper()
	_, values, _ := strings.Cut(s.do(dget), " *")
	got := slices.DeleteFunc(strings.Fields(values)[1:], func(word string) bool { return word[0] == '$' })
	if slices.Sort(got); !slices.Equal(got, want) {
		s.t.Fatalf("%s: %.40q, want %.40q", dget, got, want)
	}
}

func TestSurvivingSiblingIsTheKey(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]string{"deleted": "DDEL cart CONTEXT %s", "expired": "DPUT cart tea PX 10 CONTEXT %s"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, Options{}, func(r *rig) {
				s := r.shop("n1")
				seen := s.put("DPUT cart milk")
				s.put("DPUT cart eggs EX 100 CONTEXT "+seen, fmt.Sprintf(end, seen))
				time.Sleep(20 * time.Millisecond)
				s.want("GET cart", "$4 eggs")
				s.want("EXISTS cart", ":1")
				s.want("TTL cart", ":100")
				s.want("SET cart other NX", "$-1")
				s.want("SET cart other IFEQ tea", "$-1")
				s.want("COPY cart {cart}2", ":1")
				s.want("APPEND {cart}2 !", ":5")
				s.want("EXPIRE cart 500", ":1")
				s.want("TTL cart", ":500")
				s.want("DEL cart", ":1")
				s.wantSiblings("DGET cart")
			})
		})
	}
}

// A value of SET has no mark, like any value of release 0.14.0. It stays hidden, but DEL erases it.
func TestDelErasesWhatOnlyDGetShows(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		s := r.shop("n1")
		seen := s.put("DPUT cart milk")
		s.put("SET cart eggs", "DDEL cart CONTEXT "+seen)
		s.want("GET cart", "$-1")
		s.wantSiblings("DGET cart", "eggs")
		s.want("DEL cart", ":0")
		s.wantSiblings("DGET cart")
	})
}

func TestExpiryOfOneSibling(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		s := r.shop("n1")
		s.put("DPUT old milk EX 1", "DPUT old eggs", "DPUT new milk", "DPUT new eggs EX 1")
		s.want("PERSIST old", ":1")
		s.want("PERSIST old", ":0")
		watched := s.do(command.Watch + " new")
		time.Sleep(2 * time.Second)
		s.wantSiblings("DGET old", "eggs", "milk")
		if s.want("GET new", "$4 milk"); s.do(command.Watch+" new") == watched {
			t.Error("WATCH has not noticed that GET returns another sibling")
		}
	})
}

var carriers = []struct{ command, reply, db, to string }{
	{"RENAME {t}K {t}to", "+OK", "0: ", "{t}to"},
	{"RENAME {t}K to", "+OK", "0: ", "to"},
	{"COPY {t}K {t}to REPLACE", ":1", "0: ", "{t}to"},
	{"COPY {t}K to DB 2 REPLACE", ":1", "2: ", "to"},
	{"MOVE {t}K 3", ":1", "3: ", "{t}K"},
}

func TestStringIsCarriedWithItsSiblings(t *testing.T) {
	t.Parallel()
	for _, c := range carriers {
		for _, padding := range []string{"", strings.Repeat(".", 100<<10)} {
			bubble(t, 4, Options{}, func(r *rig) {
				s, milk, eggs := r.shop("n4"), "milk"+padding, "eggs"+padding
				s.put("DPUT {t}to old"+padding, "DPUT {t}to older", "HSET to f old", "2: INCR to")
				s.put("DPUT {t}K "+milk+" EX 20", "DPUT {t}K "+eggs, "DPUT {t}K tea EX 10")
				s.want(c.command, c.reply)
				s.wantSiblings(c.db+"DGET "+c.to+" R 3", eggs, milk, "tea")
				s.want(c.db+"GET "+c.to, "$3 tea")
				time.Sleep(30 * time.Second)
				s.wantSiblings(c.db+"DGET "+c.to, eggs)
				s.want(c.db+"STRLEN "+c.to, fmt.Sprint(":", len(eggs)))
			})
		}
	}
}

// Even a value without siblings keeps its mark, so that a later sibling does not hide it.
func TestMarkOfDPutIsCarried(t *testing.T) {
	t.Parallel()
	for _, c := range carriers {
		bubble(t, 3, Options{}, func(r *rig) {
			s := r.shop("n1")
			s.put("DPUT {t}K milk", c.command, c.db+"DPUT "+c.to+" tea PX 10")
			time.Sleep(time.Second)
			s.want(c.db+"GET "+c.to, "$4 milk")
		})
	}
}

func TestFieldsAreCarriedWithTheirSiblings(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, c := range carriers {
		for kind, get := range map[string]string{"hash": "HGET", "zset": "ZSCORE"} {
			for _, elements := range []int{50, copyElements} { // the larger one is copied in pages
				bubbleWithMemory(t, 4, copyMemory, func(rig *rig) {
					r, s := rig.reader(), rig.shop("n4")
					r.answers(r.owner, backlog(kind, elements)...)
					s.put("DPUT {t}K 3 FIELD a", "DPUT {t}K 1 FIELD a", "DPUT {t}K 2 FIELD a", "DPUT {t}K 5 FIELD b", "DPUT {t}K 4 FIELD b")
					s.want(c.command, c.reply)
					s.wantSiblings(c.db+"DGET "+c.to+" FIELD a R 3", "1", "2", "3")
					s.wantSiblings(c.db+"DGET "+c.to+" FIELD b", "4", "5")
					s.want(c.db+get+" "+c.to+" a", "$1 2")
					seen := strings.Fields(s.do(c.db + "DGET " + c.to + " FIELD a"))[2]
					s.put(c.db + "DPUT " + c.to + " 6 FIELD a CONTEXT " + seen)
					s.wantSiblings(c.db+"DGET "+c.to+" FIELD a R 3", "6")
					s.wantSiblings(c.db+"DGET "+c.to+" FIELD b", "4", "5")
				})
			}
		}
	}
}

// A cached value is invalidated whenever an older sibling takes its place.
func TestSuccessionInvalidatesCaches(t *testing.T) {
	t.Parallel()
	feed := new(countingFeed)
	bubble(t, 3, Options{Feed: feed}, func(r *rig) {
		n := r.nodes["n1"]
		n.WatchExpiry(true)
		n.replica.OnChanges(func(changes *wire.ChangeBatch) <-chan struct{} {
			n.NoteExpiry(changes)
			return nil
		})
		r.shop("n1").put("DPUT cart milk", "DPUT cart eggs EX 3", "DPUT cart tea EX 1")
		feed.changes.Store(0)
		for i, want := range []int32{1, 1, 0} {
			if time.Sleep(2 * time.Second); feed.changes.Swap(0) != want {
				t.Errorf("after %d seconds, there were not %d invalidations", 2*(i+1), want)
			}
		}
	})
}
