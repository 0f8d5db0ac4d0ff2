package resp

import (
	"fmt"
	"strings"
	"testing"
)

// Subscriptions that share a wait get the confirmations of those sent singly, which CLIENT REPLY does not turn off.
func TestBurstOfSubscriptions(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"ON", "OFF", "SKIP"} {
		t.Run(mode, func(t *testing.T) {
			blocked(t, func(t *testing.T, _ *fakeNode, subscriber, publisher *talker) {
				go fmt.Fprintf(subscriber, "CLIENT REPLY %s\r\nSUBSCRIBE a\r\nSUBSCRIBE b\r\nUNSUBSCRIBE a\r\n", mode)
				if mode == "ON" {
					subscriber.hear()
				}
				for _, want := range []string{"\nsubscribe\r\n$1\r\na\r\n:1", "\nsubscribe\r\n$1\r\nb\r\n:2", "\nunsubscribe\r\n$1\r\na\r\n:1"} {
					if got := subscriber.hear(); !strings.Contains(got, want) {
						t.Fatalf("got %q, want %q", got, want)
					}
				}
				publisher.asks("PUBLISH b m", ":1")
				if got := subscriber.hear(); !strings.Contains(got, "message") {
					t.Errorf("got %q, want the message", got)
				}
			})
		})
	}
}
