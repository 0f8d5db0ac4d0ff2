package loader

import (
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

func TestErrorsAreRetriedSkippedOrFinal(t *testing.T) {
	t.Parallel()
	const retried, skipped, final = "retried", "skipped", "final"
	reply := func(text string) error { return connect.ReplyError(text) }
	for err, want := range map[error]string{
		io.EOF:                                   retried,
		reply("UNCERTAIN 1 of 2 confirmed"):      retried,
		reply("NOQUORUM too few"):                retried,
		reply("BUSY a script is running"):        retried,
		reply("ERR this node is shutting down"):  retried,
		reply("BUSYKEY Target key name exists"):  skipped,
		reply("ERR key of 9 bytes is too long"):  skipped,
		reply("NOPERM no access to one of keys"): skipped,
		refusal{ErrExists}:                       skipped,
		reply("NOPERM this user has no permissions to run the 'restore' command"): final,
		reply("ERR nothing was stored: disk full: 0 bytes free"):                  final,
		reply("READONLY You can't write against a read only replica."):            final,
		noDatabaseError(16, reply("ERR DB index is out of range")):                final,
	} {
		if IsTransient(err) != (want == retried) || IsRefusal(err) != (want == skipped) {
			t.Errorf("%v is not %s", err, want)
		}
		if want != skipped && IsRefusal(fmt.Errorf("giving up: %w", err)) {
			t.Errorf("%v is skipped once it is wrapped", err)
		}
	}
}

func TestRetryReportsItsCause(t *testing.T) {
	t.Parallel()
	const addr = "127.0.0.1:1" // the attempts send nothing
	var reported []error
	k := link{target: connect.Target{}.At(addr), addrs: []string{addr}, onRetry: func(cause error) { reported = append(reported, cause) }}
	defer k.disconnect()
	noQuorum := connect.ReplyError("NOQUORUM too few")
	results := []error{io.EOF, noQuorum, io.EOF, nil}
	err := k.retry(t.Context(), 0, func() (err error) {
		err, results = results[0], results[1:]
		return err
	})
	if err != nil || !slices.Equal(reported, []error{noQuorum, nil}) {
		t.Errorf("%v, after %v", err, reported)
	}
}
