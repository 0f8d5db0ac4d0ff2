package resp

// Limits of what one connection holds at a time.
const (
	maxBatch    = 1024      // commands that are read before they are carried out
	maxReply    = 512 << 20 // bytes of a reply that is made of the replies to many keys
	replyFlush  = 64 << 10  // so many bytes of replies are sent before the batch is complete
	replyKeep   = 256 << 10 // largest reply buffer that is kept for the next batch
	batchKeep   = 4096      // most steps that a reused batch keeps memory for
	firstOps    = 64        // commands that run together while the size of replies is unknown
	leastOps    = 8         // commands that may run together however large their replies are
	maxReadSize = 8 << 20   // bytes that the replies to commands run together should not pass
)
