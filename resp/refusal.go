package resp

import (
	"bytes"
	"time"
)

// refusalLogInterval is the least time between two log lines about refused requests.
const refusalLogInterval = 10 * time.Second

// noteRefusal counts and logs an error reply that refuses a command for its memory. The client's node
// does so, whichever node has refused.
func (b *batch) noteRefusal(st *step, reply []byte) {
	count := b.s.Counters.MemoryRefusals.Add(1)
	now, last := time.Now().UnixNano(), b.s.refusalLogged.Load()
	if time.Duration(now-last).Abs() < refusalLogInterval || !b.s.refusalLogged.CompareAndSwap(last, now) {
		return
	}
	name := "unknown"
	if st.row != nil {
		name = st.row.Name
	} else if len(st.args) > 0 { // the framer has refused it
		name = string(bytes.ToLower(st.args[0]))
	}
	text, _, _ := bytes.Cut(reply[1:], []byte("\r"))
	b.s.Log.Warn("a request was refused because it needs too much memory", "command", name, "addr", b.ss.Addr, "refusals", count, "reply", string(text))
}
