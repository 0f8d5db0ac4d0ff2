package broadcast

import "testing"

// The bytes of a message are part of the peer protocol.
func TestMessageBytes(t *testing.T) {
	got := AppendNumber(Message(Publish, []byte("ch"), nil), 300)
	if want := "p\x02ch\x00\x02\xac\x02"; string(got) != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// Answers that are empty or malformed count for nothing.
func TestSum(t *testing.T) {
	answers := [][]byte{AppendNumber(nil, 2), nil, []byte("\x05a"), AppendParts(nil, nil, nil), AppendNumber(nil, 300)}
	if got := Sum(answers); got != 302 {
		t.Errorf("%d, want 302", got)
	}
}
