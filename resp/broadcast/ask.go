package broadcast

import (
	"bytes"
	"context"
)

// AskAll sends a message to some members, and returns the parts of their answers by name. It waits for all of
// them until ctx ends. A member that is missing may still have got the message.
func AskAll(ctx context.Context, peers Peers, members []string, message []byte) map[string][][]byte {
	type arrival struct {
		member string
		answer []byte
	}
	arrivals := make(chan arrival, len(members))
	for _, member := range members {
		peers.Call(member, message, func(answer []byte) { arrivals <- arrival{member, bytes.Clone(answer)} })
	}
	answers := map[string][][]byte{}
	for range members {
		select {
		case a := <-arrivals:
			if parts, ok := SplitParts(a.answer); ok && len(parts) > 0 {
				answers[a.member] = parts
			}
		case <-ctx.Done():
			return answers
		}
	}
	return answers
}
