package commitpoint

import "testing"

// A leader is never done with the copies behind a write that hangs. This is too long for a transcript.
func TestLongTailIsSpread(t *testing.T) {
	t.Parallel()
	self := ProcessOf("B", 1)
	m := NewMember(self)
	for seq := Seq(1); seq <= maxTail+1; seq++ {
		if len(m.TakeToSpread()) > 0 {
			t.Fatalf("the tail is spread before copy %d", seq)
		}
		m.Receive(Copy{Leader: "A"}, &Stamp{Seq: seq, Epoch: 1, Processes: Processes{}.With(self)}, 0)
	}
	if spread, oldest := len(m.TakeToSpread()), m.Oldest()["A"]; spread != maxTail || oldest != maxTail+1 {
		t.Errorf("%d copies are spread, and the tail begins with copy %d", spread, oldest)
	}
}
