package route

import (
	"errors"
	"testing"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// The errors' texts are what users get to read.
func TestErrorTexts(t *testing.T) {
	dot := vclock.Dot{Actor: vclock.Actor{ID: 0xab, Inc: 1}, Counter: 3}
	for _, c := range []struct {
		err  error
		text string
	}{
		{&NoQuorumError{Op: OpWrite, Need: 2, Got: 1}, "1 of the 2 nodes needed for the write can be reached: nothing was stored, try again"},
		{&NoQuorumError{Op: OpTransaction, Need: 2, Got: 1}, "1 of the 2 nodes needed can be reached: nothing was done, try again"},
		{&NoQuorumError{Op: OpCheck, Need: 2, Got: 1}, "1 of the 2 nodes that have to be read before the write answered: nothing was stored, try again"},
		{&NoQuorumError{Op: OpRoute, Need: 1, Got: 0}, "no node that could run the command can be reached: nothing was started, try again"},
		{&NoQuorumError{Op: OpRead, Need: 2, Got: 1}, "1 of the 2 nodes needed for the read answered, try again"},
		{&NoQuorumError{Op: OpRead, Need: 2, Unknown: true}, "no replica of the key answered, and no other node holds it, try again"},
		{&NoQuorumError{Op: OpCheck, Need: 2, Unknown: true}, "no replica of the key answered, and no other node holds it: nothing was stored, try again"},
		{&UncertainError{K: 1, W: 2, Dot: dot}, "stored on 1 of 2 as (00000000000000ab/1,3), and may yet take effect"},
		{&UncertainError{K: 1, W: 2}, "stored on 1 of 2, and may yet take effect"},
		{&UncertainError{W: 2, Lost: true, Silent: []string{"n3"}}, "the write may or may not have been stored, and may yet take effect: n3 was sent the command, and did not answer"},
		{&UncertainError{W: 2, Silent: []string{"n1", "n2"}}, "the write may or may not have been stored, and may yet take effect: no acknowledgement from n1, n2"},
	} {
		if got := c.err.Error(); got != c.text {
			t.Errorf("%q, want %q", got, c.text)
		}
	}
	if errors.Is(ErrNotOwner, ring.ErrLoading) {
		t.Error("two errors are one")
	}
}
