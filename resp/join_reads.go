package resp

import (
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
)

// This file runs the reads of a join without locks of their own, and yet in their place among its writes (invariant: pipeline
// order). They run between the prepare and the commit. Other clients wait for the prepared keys meanwhile, so each write may
// count as taking effect at any time in between.

// minUnlockedRead is how long such reads may take at least. They get twice the time of the prepare on top.
const minUnlockedRead = 10 * time.Millisecond

// readUnlocked is [txn.Options.OnPrepared]. A read may wait for another join, which waits for this one. So it gives up soon.
func (j *join) readUnlocked(prepareTook time.Duration) error {
	reader, reads, last := j.b.newPipeline(), map[int]step{}, 0
	for i, links := 0, j.links; i < j.done; i++ {
		if st := j.steps[i]; len(links) > 0 && links[0].at == i {
			links = links[1:]
		} else if st.hasCalls() {
			reads[i], last = j.b.addCalls(reader, st), i
		}
	}
	if j.followsMessage(last) { // only a lock keeps its value until that is sent
		return txn.ErrContended
	}
	isComplete, ctx := make(chan bool, 1), j.b.Context
	j.reading.Go(func() {
		defer reader.CloseChunked()
		reader.RunBounded(ctx)
		isComplete <- hasAllReplies(reader)
	})
	select {
	case ok := <-isComplete:
		if ok {
			j.keepReads(reader, reads)
			return nil
		}
	case <-time.After(minUnlockedRead + 2*prepareTook):
	}
	return txn.ErrContended
}

func hasAllReplies(p *coordinator.Pipeline) bool {
	for i := range p.Calls {
		if c := &p.Calls[i]; c.Err != nil || c.Chunked != nil {
			return false
		}
	}
	return true
}

// keepReads gives the reads their replies.
func (j *join) keepReads(reader *coordinator.Pipeline, reads map[int]step) {
	bytes := 0
	for i, st := range reads {
		if st.err == nil {
			reply := new(command.Reply)
			*reply, st.err = j.b.replyOf(st.row.OnKeys, reader.Calls[st.calls:st.calls+st.n])
			reads[i], bytes = st.withValue(reply), bytes+reply.Size()
		}
	}
	j.reads = reads
	j.holdReplies(j.held + bytes)
	j.b.Keys.Found, j.b.Keys.Missed = j.b.Keys.Found+reader.Found, j.b.Keys.Missed+reader.Missed
}
