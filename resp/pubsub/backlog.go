package pubsub

import (
	"slices"
	"sort"
	"time"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
)

const (
	// backlogTime exceeds the time for which a dead connection can go unnoticed.
	backlogTime = 15 * time.Second
	// maxBacklog bounds the bytes of the backlog. A publication counts as publicationBytes more than its
	// message, and memberBytes for each receiver.
	maxBacklog       = 8 << 20
	publicationBytes = 128
	memberBytes      = 16
	// catchUpBytes is the size from which missed publications go into a further message.
	catchUpBytes = 256 << 10
)

// backlog is this node's latest publications, the oldest first, for subscriptions that it learns of late.
type backlog struct {
	publications []publication
	bytes        int
}

type publication struct {
	at      time.Duration // this node's uptime
	message []byte
	sentTo  []string
	bytes   int
}

func (b *backlog) add(now time.Duration, message []byte, sentTo []string) {
	if size := len(message) + publicationBytes + memberBytes*len(sentTo); size <= maxBacklog {
		b.publications, b.bytes = append(b.publications, publication{now, message, slices.Clip(sentTo), size}), b.bytes+size
		b.trim(now)
	}
}

func (b *backlog) trim(now time.Duration) {
	for len(b.publications) > 0 && (b.bytes > maxBacklog || now-b.publications[0].at > backlogTime) {
		b.bytes -= b.publications[0].bytes
		b.publications[0], b.publications = publication{}, b.publications[1:]
	}
	if len(b.publications) == 0 {
		b.publications = nil
	}
}

// takeMissed returns messages with the publications that a member wants and was not sent. They count as sent.
func (b *backlog) takeMissed(now time.Duration, member string, r *recipient) (messages [][]byte) {
	first := sort.Search(len(b.publications), func(i int) bool { return b.publications[i].at >= r.completeUntil })
	for i := first; i < len(b.publications); i++ {
		p := &b.publications[i]
		parts, _ := broadcast.SplitParts(p.message[1:])
		if slices.Contains(p.sentTo, member) || !r.wants(kindOf(p.message[0]), parts[0]) {
			continue
		}
		if p.sentTo = append(p.sentTo, member); len(messages) == 0 || len(messages[len(messages)-1]) >= catchUpBytes {
			messages = append(messages, broadcast.Message(broadcast.Missed))
		}
		last := &messages[len(messages)-1]
		*last = broadcast.AppendParts(broadcast.AppendNumber(broadcast.AppendNumber(*last, int64(now-p.at)), int64(p.message[0])), parts...)
	}
	return messages
}

// LateFrom returns the responder that delivers the publications which have waited at a member. They go only to
// subscriptions that are older than they are.
func (h *Hub) LateFrom(from broadcast.Sender) broadcast.Responder { return late{h, from} }

type late struct {
	hub  *Hub
	from broadcast.Sender
}

func (l late) Respond(op broadcast.Op, parts [][]byte) []byte {
	switch {
	case op == broadcast.Missed:
		l.deliverMissed(parts)
	case (op == broadcast.Publish || op == broadcast.ShardPublish) && len(parts) == 2 && l.from.Age > 0:
		return broadcast.AppendNumber(nil, l.deliver(time.Now().Add(-l.from.Age), op, parts[0], parts[1]))
	}
	return nil
}

// deliverMissed delivers publications from the backlog, only to subscriptions that may have been confirmed before the
// member knew of them. So among healthy nodes, nobody gets a message that PUBLISH has not counted.
func (l late) deliverMissed(parts [][]byte) {
	sent, bypassed := time.Now().Add(-l.from.Age), l.hub.advertiser.lastBypass(l.from.Name)
	for ; len(parts) >= 4; parts = parts[4:] {
		latest := sent.Add(-time.Duration(broadcast.Number(parts[0])))
		if bypassed.Before(latest) {
			latest = bypassed
		}
		l.deliver(latest, broadcast.Op(broadcast.Number(parts[1])), parts[2], parts[3])
	}
}

// deliver gives a message to the subscriptions that have begun by some time, and returns how many they are.
func (l late) deliver(latest time.Time, op broadcast.Op, channel, message []byte) int64 {
	return l.hub.publishTo(func(s Subscriber, m *output.Message, f match) bool {
		return !f.since.After(latest) && f.deliver(s, m)
	}, kindOf(op), channel, message)
}
