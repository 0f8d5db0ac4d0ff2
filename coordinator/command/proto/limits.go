package proto

import "math"

// Limits of the protocol, as in Redis 7 where it has them.
const (
	// MaxBulk is the length of the longest string, in bytes.
	MaxBulk = 512 << 20
	// MaxPayload bounds what DUMP answers and RESTORE takes: the longest string, with its header
	// and checksum.
	MaxPayload = MaxBulk + 16
	// MaxBulkUnauth is MaxBulk for a client that has not authenticated.
	MaxBulkUnauth = 16 << 10
	// MaxCommand is the size of the largest command. A larger one is refused, and not buffered.
	MaxCommand = 512 << 20

	maxInline       = 64 << 10      // bytes of an inline command, and of a header line
	maxArgs         = math.MaxInt32 // arguments that a header may announce
	maxArgsUnauth   = 10            // maxArgs for a client that has not authenticated
	headerAllowance = 64 << 10      // bytes that headers may add to MaxCommand

	// Besides its own bytes, an argument takes argOverhead bytes of memory: a span and a slice
	// header. MaxCommand bounds that memory too, so a command with more than maxKeptArgs arguments
	// is refused, and not buffered.
	argOverhead = 32
	maxKeptArgs = MaxCommand / argOverhead
)

// Limits of a framer's memory.
const (
	readBufferMin = 4 << 10  // size of a new read buffer
	readBufferMax = 64 << 10 // size that the buffer may grow to, unless a single command is larger
	maxBuffered   = 4 << 20  // a longer command is spooled until its end has arrived
	zeroCopySize  = 64 << 10 // a batch of this size or more takes over the buffer, uncopied
	maxKeptSpans  = 4096     // most spans that a framer keeps memory for between batches
)
