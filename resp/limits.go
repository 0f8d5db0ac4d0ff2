package resp

import (
	"math"

	"github.com/dynaring/dynaring/coordinator/command"
)

// Limits of the protocol, as in Redis 7 where it has them.
const (
	maxInline      = 64 << 10      // bytes of an inline command, and of a header line
	maxArgs        = math.MaxInt32 // arguments that a header may announce
	maxBulk        = command.MaxBulk
	maxArgsUnauth  = 10 // maxArgs and maxBulk for a client that has not authenticated
	maxBulkUnauth  = 16 << 10
	maxCommand     = 512 << 20 // bytes of one command: a larger one is refused, and not buffered
	maxReply       = 512 << 20 // bytes of a reply that is made of the replies to many keys
	commandOverlap = 64 << 10  // bytes that headers may add to maxCommand

	// Besides its own bytes, an argument takes argOverhead bytes of memory: a mark and a slice header. maxCommand
	// bounds those too, so a command with more than maxKeptArgs arguments is refused, and not buffered.
	argOverhead = 32
	maxKeptArgs = maxCommand / argOverhead
)

// Limits of what one connection holds at a time.
const (
	readBufferMin = 4 << 10   // size of a new connection's read buffer
	readBufferMax = 64 << 10  // size that it may grow to, unless a single command is larger
	handOver      = 64 << 10  // a batch of this size or more takes the read buffer, uncopied
	maxBatch      = 1024      // commands that are read before they are carried out
	replyFlush    = 64 << 10  // so many bytes of replies are sent before the batch is complete
	replyKeep     = 256 << 10 // largest reply buffer that is kept for the next batch
	marksKeep     = 4096      // most marks that a framer keeps memory for
	batchKeep     = 4096      // most steps that a reused batch keeps memory for
	firstOps      = 64        // commands that run together while the size of replies is unknown
	leastOps      = 8         // commands that may run together however large their replies are
	maxReadSize   = 8 << 20   // bytes that the replies to commands run together should not pass
)
