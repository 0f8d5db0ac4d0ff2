package pubsub

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/resp/topology"
)

// link leads to the only other member.
type link struct {
	to         *Hub
	connection int64
	refuses    bool
	wasPaused  bool
	sent       int
}

func (l *link) InOtherSites() []string  { return nil }
func (l *link) Others() []string        { return []string{"other"} }
func (l *link) Reaches(string) bool     { return true }
func (l *link) IsPrompt(string) bool    { return true }
func (l *link) MayBeBypassed() bool     { return l.wasPaused }
func (l *link) Connection(string) int64 { return l.connection }

func (l *link) Send(_ string, message []byte) broadcast.Answer {
	var answer []byte
	if l.sent++; !l.refuses {
		connection := l.connection
		from := broadcast.Sender{Name: "other", HasHungUp: func() bool { return l.connection != connection }}
		answer = broadcast.Receive(message, l.to.LateFrom(from), l.to, l.to.Advertisements(from))
	}
	return func() ([]byte, bool) { return answer, false }
}

func (l *link) Call(member string, message []byte, done func([]byte)) {
	answer, _ := l.Send(member, message)()
	done(answer)
}

// A publication is sent only for a subscriber, who gets it once, and none from before the subscription.
func TestPublicationsFollowSubscriptions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		forth, back := &link{connection: 1}, &link{connection: 1}
		home, publisher := NewHub(forth), NewHub(back)
		forth.to, back.to = publisher, home
		s := Subscriber{Out: output.New(&output.Options{Limits: func() (none output.Limits) { return none }, Counters: new(stats.Counters)}, nil)}
		s.Out.HoldPushes()
		publish := func(channel, payload string, messages int, receivers int64) {
			t.Helper()
			back.sent = 0
			if got := publisher.publishRemotely(output.Channel, []byte(channel), []byte(payload))(); got != receivers || back.sent != messages {
				t.Errorf("%s %s: %d receivers for %d messages, want %d for %d", channel, payload, got, back.sent, receivers, messages)
			}
			time.Sleep(time.Millisecond)
		}
		subscribe := func(channel string) {
			publish(channel, "#early", 0, 0)
			home.Subscribe(s, output.Channel, channel)
			home.Advertise(output.Channel, [][]byte{[]byte(channel)})()
		}
		home.checkConnections()
		time.Sleep(time.Hour)
		subscribe("healthy")
		publish("healthy", "#1", 1, 1)

		forth.refuses = true
		subscribe("lost")
		back.wasPaused = true
		publish("lost", "#2", 1, 1)
		forth.refuses, back.wasPaused = false, false
		home.checkConnections()
		publish("lost", "#3", 1, 1)

		forth.connection = 0
		subscribe("one way")
		publish("one way", "#4", 0, 0)
		publisher.checkConnections()
		publish("one way", "#5", 1, 1)
		forth.connection = 2
		home.checkConnections()
		home.UnsubscribeAll(s)
		publish("one way", "#late", 0, 0)
		if got := strings.Join(regexp.MustCompile(`#\w+`).FindAllString(string(s.Out.AppendHeld(nil)), -1), ""); got != "#1#2#3#4#5" {
			t.Errorf("the subscriber gets %s", got)
		}
	})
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
	home.checkConnections()
	want("after a lost change", 2, 0)

	forth.sent = 0
	if home.checkConnections(); forth.sent > 0 {
		t.Error("an idle node sends messages")
	}

	large := subscribe(strings.Repeat("x", maxListing))
	subscribe("news")
	want("beyond the limit", 3, 1)
	home.UnsubscribeAll(large)
	want("within the limit again", 3, 0)
}
