package broadcast

import (
	"encoding/binary"
	"time"
)

// Op says what a message asks for. The values are part of the peer protocol.
//
//	op  parts             answer
//	p   channel, message  number     of subscriptions that got the message
//	s   channel, message  number     the same for a shard channel
//	c   pattern?          channels   that have subscribers
//	h   pattern?          channels   the same for shard channels
//	n   channels          numbers    of subscribers, one for each channel
//	m   channels          numbers    the same for shard channels
//	a                     patterns   that have subscribers
//	e   SHA1              text       of a script, if the node knows it
//	k   µs                outcome    of killing the scripts that have been running for so long
//	j   µs                outcome    the same for functions
//	r                     ms, name, arguments   of the function that has run for the longest time
//	x   node ID, start               the node is about to redirect its clients, and to stop
//	l   entries           ack        replace the sender's subscriptions in the directory
//	u   ns, entries       ack        update them; they have changed after that uptime of the receiver
//	w                     ack        withdraw them
//	b   publications                 that the receiver may have missed
//	K   filter?           running, number   end the connections that the arguments of CLIENT KILL select
//	P   (ns, all)?        running, ns, all  pause the clients; the answer has what remains of the pause
//	U                     0                 end the pause
//
// K and P without parts only ask. Running is how many commands from before the order have yet to end.
//
// Without a message, p and s only count. An entry is three parts: the kind of subscription, its name, and the
// number of subscribers. An ack is the node's uptime in ns, and its connection to the sender, or 0. A
// publication is four parts: its age in ns, p or s as a number, the channel, and the message.
type Op = byte

// The operations.
const (
	Publish          Op = 'p'
	ShardPublish     Op = 's'
	Channels         Op = 'c'
	ShardChannels    Op = 'h'
	Subscribers      Op = 'n'
	ShardSubscribers Op = 'm'
	Patterns         Op = 'a'
	ScriptText       Op = 'e'
	KillScripts      Op = 'k'
	KillFunctions    Op = 'j'
	RunningFunction  Op = 'r'
	Stopping         Op = 'x'

	AllSubscriptions     Op = 'l'
	ChangedSubscriptions Op = 'u'
	TooManySubscriptions Op = 'w'
	Missed               Op = 'b'

	KillClients    Op = 'K'
	PauseClients   Op = 'P'
	UnpauseClients Op = 'U'
)

// Peers are the other nodes of the cluster.
type Peers interface {
	// Others returns the names of the site's other members, in a new slice.
	Others() []string
	// InOtherSites returns the names of the members of all other sites.
	InOtherSites() []string
	// Send sends a message to a member, which receives the messages of one caller in their order. It
	// never waits, and keeps nothing of the message.
	Send(member string, message []byte) Answer
	// Call is like Send, but calls done with the answer however late that is, or with nil if the message
	// may be lost. done must not block or keep the answer, and may run before Call returns.
	Call(member string, message []byte, done func(answer []byte))
	// Reaches reports whether a member is expected to get what is sent now, if only after a pause.
	Reaches(member string) bool
	// IsPrompt reports whether a member is up and in service, so that clients may wait for it.
	IsPrompt(member string) bool
	// MayBeBypassed reports whether the other members may have stopped waiting for this node.
	MayBeBypassed() bool
	// Connection identifies the connection to a member, or to its relay; 0: there is none.
	Connection(member string) int64
}

// Sender is the member that has sent a message.
type Sender struct {
	Name string
	// HasHungUp reports whether the connection of the message has ended.
	HasHungUp func() bool
	// Age is for how long the message has waited at the sender.
	Age time.Duration
}

// Answer waits a short time for a member's answer, and may be called once. isLate means that there is
// none yet, but that the member is expected to get the message.
type Answer = func() (answer []byte, isLate bool)

// Responder answers the messages of some operations on this node.
type Responder interface {
	// Respond returns the answer to a message: nil if the operation is not the responder's, or the
	// parts do not fit it. Respond never waits, and keeps none of the parts.
	Respond(op Op, parts [][]byte) (answer []byte)
}

// Message encodes a message.
func Message(op Op, parts ...[]byte) []byte { return AppendParts([]byte{op}, parts...) }

// IsPublication reports whether a message is for subscribers, and so worth sending late.
func IsPublication(message []byte) bool {
	if op := message[0]; op != Publish && op != ShardPublish {
		return op == Missed
	}
	channelBytes, w := binary.Uvarint(message[1:])
	return uint64(len(message)-1-w) > channelBytes // otherwise it only counts
}

// Receive returns the answer of the first responder that has one. The answer is empty if the message
// cannot be read, as one from a newer release may not be.
func Receive(message []byte, responders ...Responder) []byte {
	if len(message) == 0 {
		return nil
	}
	parts, ok := SplitParts(message[1:])
	if !ok {
		return nil
	}
	for _, r := range responders {
		if answer := r.Respond(message[0], parts); answer != nil {
			return answer
		}
	}
	return nil
}

// Sum adds up the answers that consist of one number.
func Sum(answers [][]byte) (sum int64) {
	for _, answer := range answers {
		if parts, ok := SplitParts(answer); ok && len(parts) == 1 {
			sum += Number(parts[0])
		}
	}
	return sum
}

// AppendParts appends parts to a message or an answer.
func AppendParts(dst []byte, parts ...[]byte) []byte {
	for _, p := range parts {
		dst = append(binary.AppendUvarint(dst, uint64(len(p))), p...)
	}
	return dst
}

// AppendNumber appends a part that holds a number.
func AppendNumber(dst []byte, n int64) []byte {
	var room [binary.MaxVarintLen64]byte
	return AppendParts(dst, binary.AppendUvarint(room[:0], uint64(n)))
}

// SplitParts returns the parts of b, which share its memory; ok is false if b is malformed.
func SplitParts(b []byte) (parts [][]byte, ok bool) {
	for len(b) > 0 {
		n, w := binary.Uvarint(b)
		if w <= 0 || n > uint64(len(b)-w) {
			return nil, false
		}
		parts = append(parts, b[w:w+int(n)])
		b = b[w+int(n):]
	}
	return parts, true
}

// Number returns the number in a part, or 0 if the part is malformed.
func Number(part []byte) int64 {
	n, w := binary.Uvarint(part)
	if w <= 0 || w != len(part) {
		return 0
	}
	return int64(n)
}
