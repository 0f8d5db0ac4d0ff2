package resp

// Limits of what one connection holds at a time.
const (
	maxBatch          = 1024      // commands that are read before they are carried out
	maxReply          = 512 << 20 // bytes of a reply that is made of the replies to many keys
	flushThreshold    = 64 << 10  // so many bytes of replies are sent before the batch is complete
	maxKeptBuffer     = 256 << 10 // largest reply buffer that is kept for the next batch
	maxKeptSteps      = 4096      // most steps that a reused batch keeps memory for
	initialBatchLimit = 64        // commands that run together while the size of replies is unknown
	minBatchLimit     = 8         // commands that may run together however large their replies are
	maxReadSize       = 8 << 20   // bytes that the replies to commands run together should not pass
)
