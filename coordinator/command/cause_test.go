package command

import (
	"bytes"
	"errors"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/ring/peer"
)

// Each cause survives the trip whatever its words are, and its words alone are no cause.
func TestCausesCrossNodes(t *testing.T) {
	t.Parallel()
	for _, cause := range causes {
		if got := CauseOf(cause.err); got != cause.code || errorOf(got) != cause.err {
			t.Errorf("%q shares its error or its code with another cause", cause.err)
		}
		for _, err := range receivedForms(t, Failure{cause.code, "ERR other words"}) {
			if _, isReply := cause.err.(Fault); !errors.Is(err, cause.err) || isReply && err != cause.err {
				t.Errorf("%q arrives as %#v", cause.err, err)
			}
		}
		for _, err := range receivedForms(t, Failure{Text: cause.err.Error()}) {
			if CauseOf(err) != 0 || err == cause.err {
				t.Errorf("the words of %q are taken for a cause", cause.err)
			}
		}
	}
}

// receivedForms returns what another node makes of a failure: as a reason, as a reply, and as a decoded reply.
func receivedForms(t *testing.T, f Failure) []error {
	t.Helper()
	sent := proto.AppendError(nil, f.Text)
	reply := EncodedWithCause(DecodeReply(EncodeReply(sent, f.Cause)))
	decoded, err := reply.Decoded()
	if got := reply.Append(nil, proto.RESP2); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("the client gets %q (%v), want %q", got, err, sent)
	}
	return []error{DecodeFailure(f.Encode()).Err(), reply.Err(), decoded.Err()}
}

// A later release may have more causes.
func TestUnknownCauseIsNone(t *testing.T) {
	t.Parallel()
	for _, err := range receivedForms(t, Failure{peer.Code(255), "ERR something new"}) {
		if CauseOf(err) != 0 || err.Error() != "ERR something new" {
			t.Errorf("got %#v", err)
		}
	}
}

func TestOtherRepliesCrossUnchanged(t *testing.T) {
	for _, sent := range [][]byte{nil, []byte("+OK\r\n"), []byte("$9\r\ndisk full\r\n"), []byte("\x01an outcome")} {
		allocs := testing.AllocsPerRun(10, func() {
			encoded := EncodeReply(sent, peer.CodeRefused)
			cause, got := DecodeReply(encoded)
			if reply := EncodedWithCause(cause, got); cause != 0 || reply.Err() != nil || !bytes.Equal(encoded, sent) || !bytes.Equal(got, sent) {
				t.Errorf("%q arrives as %q, with the cause %d", sent, got, cause)
			}
		})
		if allocs > 0 {
			t.Errorf("%q takes %v allocations", sent, allocs)
		}
	}
}
