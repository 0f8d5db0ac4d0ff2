package pubsub

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// link leads to the only other member.
type link struct {
	to         *Hub
	connection int64
	refuses    bool
	sent       int
}

func (l *link) TellOtherSites([]byte)   {}
func (l *link) Others() []string        { return []string{"other"} }
func (l *link) Reaches(string) bool     { return true }
func (l *link) Connection(string) int64 { return l.connection }

func (l *link) Send(_ string, message []byte, lost func()) broadcast.Answer {
	var answer []byte
	if l.sent++; l.refuses {
		lost()
	} else {
		answer = broadcast.Receive(message, l.to, l.to.Advertisements("other"))
	}
	return func() ([]byte, bool) { return answer, false }
}

// A publisher's node counts right after every disturbance, and asks only if it can have no listing.
func TestDirectoryFollowsSubscriptions(t *testing.T) {
	t.Parallel()
	forth, back := &link{connection: 1}, &link{connection: 1}
	home, publisher := NewHub(forth), NewHub(back)
	forth.to, back.to = publisher, home
	subscribe := func(channel string) Subscriber {
		s := Subscriber{Out: output.New(nil, nil)}
		home.Subscribe(s, output.Channel, channel)
		home.Advertise(output.Channel, [][]byte{[]byte(channel)})()
		return s
	}
	want := func(when string, receivers int64, questions int) {
		t.Helper()
		back.sent = 0
		if got := publisher.CountReceivers(output.Channel, []byte("news"), topology.PlainView); got != receivers || back.sent != questions {
			t.Errorf("%s: %d receivers after %d questions, want %d after %d", when, got, back.sent, receivers, questions)
		}
	}
	want("before the snapshot", 0, 1)
	subscribe("news")
	want("after the snapshot", 1, 0)

	forth.refuses = true
	subscribe("news")
	forth.refuses = false
	home.repairStreams()
	want("after a lost change", 2, 0)

	forth.sent = 0
	if home.repairStreams(); forth.sent > 0 {
		t.Error("an idle node sends messages")
	}

	large := subscribe(strings.Repeat("x", maxListing))
	subscribe("news")
	want("beyond the limit", 3, 1)
	home.UnsubscribeAll(large)
	want("within the limit again", 3, 0)

	forth.connection, back.connection = 0, 0
	subscribe("news")
	want("beside an older release", 4, 1)
}
