package resp

// Limits of a connection's memory.
const (
	maxBatch          = 1024      // commands that are read before they are carried out
	maxReply          = 512 << 20 // bytes of a reply that is put together in memory
	flushThreshold    = 64 << 10  // so many bytes of replies are sent before the batch is complete
	maxKeptBuffer     = 256 << 10 // bytes of a reply buffer that a pooled batch keeps
	maxKeptSteps      = 4096      // steps that a pooled batch keeps memory for
	initialBatchLimit = 64        // commands that run together while the size of replies is unknown
	minBatchLimit     = 8         // commands that may run together however large their replies are
	maxReadSize       = 8 << 20   // target for the bytes of the replies to commands that run together
)
