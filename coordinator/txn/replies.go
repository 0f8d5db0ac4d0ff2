package txn

import (
	"github.com/dynaring/dynaring/coordinator/command"
)

// A slot leader answers a batch of a transaction in one frame, as none of its reads can be asked for
// again. The limit holds on the leader's own node too, so that every node answers a transaction alike.
const (
	maxReplyBytes = 500 << 20
	// smallReplyBytes is the limit for the copies that a multi-key command makes of its keys, which are read under lock.
	smallReplyBytes = 64 << 20
)

const (
	largeReplyPrefix = "ERR the replies of this transaction are larger than the limit of "
	// ErrLargeReply answers the reads beyond smallReplyBytes.
	ErrLargeReply = command.Fault(largeReplyPrefix + "64 MiB: read the value outside of it")
	errHugeReply  = command.Fault(largeReplyPrefix + "500 MiB: read the value outside of it")
)

// LimitReplies answers with an error those reads of a leader's batch whose replies exceed the limit.
// A write keeps its reply: it has taken effect.
func LimitReplies(calls []*command.Call) {
	size := 0
	for _, c := range calls {
		n := c.Reply.Size()
		switch {
		case size+n <= smallReplyBytes || c.Class != command.Reading || c.Err != nil:
		case c.Internal:
			c.Reply, c.Err, n = command.Reply{}, ErrLargeReply, 0
		case size+n > maxReplyBytes:
			c.Reply, c.Err, n = command.Reply{}, errHugeReply, 0
		}
		size += n
	}
}
