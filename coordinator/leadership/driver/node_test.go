package driver

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
)

func TestRevocationsDoNotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n := &Node{log: slog.New(slog.NewTextHandler(&log, nil))}
		for range 200 {
			n.logRevocation(leadership.Revoking{Node: "n2"})
			n.logRevocation(leadership.Revoking{Node: "n3"})
			time.Sleep(10 * time.Millisecond)
		}
		for _, node := range []string{"n2", "n3"} {
			if lines := strings.Count(log.String(), "node="+node); lines != 2 {
				t.Errorf("%d lines about %s in two seconds", lines, node)
			}
		}
	})
}
