package resp

import (
	"encoding/binary"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
)

// Publish/subscribe works across the cluster: the node where a client publishes sends
// the message to every other node (Cluster.Broadcast), which delivers it to its own subscribers
// (Hear) and answers how many there were. A message is delivered at most once: a node
// that cannot be reached misses it. Questions about subscriptions go the same way.
//
// A message between nodes is one byte, op, and then parts: each part is its length as an
// unsigned varint, and its bytes. An answer has only parts.
//
//	op  parts             answer
//	p   channel, message  number
//	s   channel, message  number    of a shard channel
//	c   pattern?          channels  that have subscribers
//	h   pattern?          channels  shard channels
//	n   channels          numbers   of subscribers
//	m   channels          numbers   of a shard channel's
//	a                     patterns
//	e   SHA1              text      of a script, if the node knows it
//	k   µs                killing   end the scripts that have been running for so long (running.go)
//	j   µs                killing   end such functions
//	r                     ms, name, words  the function that has been running for the longest time, and its command
const (
	tellPublish       = 'p'
	tellShardPublish  = 's'
	tellChannels      = 'c'
	tellShardChannels = 'h'
	tellCount         = 'n'
	tellShardCount    = 'm'
	tellPatterns      = 'a'
	tellScript        = 'e'
	tellKillScripts   = 'k'
	tellKillFunctions = 'j'
	tellRunning       = 'r'
)

func appendParts(dst []byte, parts ...[]byte) []byte {
	for _, p := range parts {
		dst = append(binary.AppendUvarint(dst, uint64(len(p))), p...)
	}
	return dst
}

func appendNumber(dst []byte, n int64) []byte {
	var room [binary.MaxVarintLen64]byte
	return appendParts(dst, binary.AppendUvarint(room[:0], uint64(n)))
}

// splitParts returns the parts of b, which share its memory; ok is false if b is malformed.
func splitParts(b []byte) (parts [][]byte, ok bool) {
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

// number returns the number in a part, or 0 if the part is malformed.
func number(part []byte) int64 {
	n, w := binary.Uvarint(part)
	if w <= 0 || w != len(part) {
		return 0
	}
	return int64(n)
}

// ReceiveBroadcast handles a message that another node has sent (Cluster.Broadcast), and returns the
// answer. It never waits. The answer is empty if Hear cannot read the message, which may
// come from a newer version. The caller may use the message's memory again when Hear returns.
func (s *Server) ReceiveBroadcast(message []byte) (answer []byte) {
	if len(message) == 0 {
		return nil
	}
	parts, ok := splitParts(message[1:])
	if !ok {
		return nil
	}
	switch op := message[0]; {
	case (op == tellPublish || op == tellShardPublish) && len(parts) == 2:
		return appendNumber(nil, s.Hub.publishLocally(kindOf(op), parts[0], parts[1]))
	case op == tellChannels || op == tellShardChannels || op == tellPatterns:
		for _, name := range s.Hub.names(kindOf(op)) {
			if len(parts) == 0 || command.Glob(parts[0], []byte(name)) {
				answer = appendParts(answer, []byte(name))
			}
		}
	case op == tellCount || op == tellShardCount:
		for _, channel := range parts {
			answer = appendNumber(answer, int64(s.Hub.count(kindOf(op), channel)))
		}
	case op == tellScript && len(parts) == 1:
		if text, known := s.scripts.text(string(parts[0])); known {
			answer = appendParts(answer, []byte(text))
		}
	case (op == tellKillScripts || op == tellKillFunctions) && len(parts) == 1:
		since := time.Duration(number(parts[0])) * time.Microsecond
		answer = appendNumber(answer, int64(s.scripts.kill(op == tellKillFunctions, since, s.Settings().Busy)))
	case op == tellRunning:
		answer = appendParts(answer, s.scripts.longest()...)
	}
	return answer
}

// kindOf returns the kind of channels that a message is about.
func kindOf(op byte) channelKind {
	switch op {
	case tellShardPublish, tellShardChannels, tellShardCount:
		return shardChannel
	case tellPatterns:
		return channelPattern
	}
	return plainChannel
}

// askSubscriptions asks a question about subscriptions, as tellAll does.
func (b *batch) askSubscriptions(op byte, parts [][]byte, each func(answer [][]byte)) {
	b.tellAll(appendParts([]byte{op}, parts...), each)
}

// tellAll has all nodes hear a message, and calls each with the parts of every answer. On the plain view
// it uses the answers that come in time. On the cluster view it asks only this node, as in a Redis
// Cluster, where clients ask every node and add up the answers.
func (b *batch) tellAll(message []byte, each func(answer [][]byte)) {
	var answers [][]byte
	if b.ss.View == PlainView {
		answers = b.s.opts.Cluster.Broadcast(message)()
	}
	for _, answer := range append(answers, b.s.ReceiveBroadcast(message)) {
		if parts, ok := splitParts(answer); ok {
			each(parts)
		}
	}
}
