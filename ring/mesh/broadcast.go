package mesh

import (
	"bytes"
	"errors"
	"time"

	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
)

// broadcastWait bounds the wait for the reply to a broadcast. The call's deadline is later, because a
// call that times out makes a silent peer suspect before its time.
const broadcastWait = 100 * time.Millisecond

// Send sends a message of the Redis server to a member, as an ordered request. The result may be called once, and
// waits for the reply if the member is prompt. isLate means that there is no reply yet, but that the member is
// expected to get the message.
func (m *Mesh) Send(to string, d Delivery, message []byte) (await func() (answer []byte, isLate bool)) {
	sent, came := time.Now(), make(chan []byte, 1)
	isAwaited := m.IsPrompt(to)
	m.CallInOrder(to, d, peer.KindBroadcast, message, sent.Add(AskTimeout), func(r peer.Reply) {
		switch {
		case r.Err == nil:
			came <- bytes.Clone(r.Body)
		case !errors.Is(r.Err, peer.ErrTimeout): // after a timeout it is still on its way
			came <- nil
		}
	})
	return func() ([]byte, bool) {
		if len(came) > 0 {
			return <-came, false
		}
		if isAwaited {
			timer := time.NewTimer(broadcastWait - time.Since(sent))
			defer timer.Stop()
			select {
			case answer := <-came:
				return answer, false
			case <-timer.C:
			}
		}
		return nil, m.Reaches(to)
	}
}

// Reaches reports whether a member is expected to get what is sent now, if only after a pause.
func (m *Mesh) Reaches(name string) bool {
	return m.HasPath(name) || m.Peers.MayBePaused(name) || m.Peers.Up(name) // the pause may just have ended
}

// IsPrompt reports whether a member is up and in service.
func (m *Mesh) IsPrompt(name string) bool {
	return m.UpOrRelayed(m.View(), name) && m.Outliers.State(name) == outlier.InService
}

// MayBeBypassed reports whether other members may have gone on without this node's answer: it is ejected, or
// has yet to read what they sent while it was paused or cut off.
func (m *Mesh) MayBeBypassed() bool {
	p := m.Peers.now.Load()
	return p == nil || p.InContactFor() < AskTimeout || m.Outliers.State("") != outlier.InService
}
