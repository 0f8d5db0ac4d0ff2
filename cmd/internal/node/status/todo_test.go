package status

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

func TestTasks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, s := &Reporter{R: 1, W: 2}, &Record{Stored: 5, DiskFree: 10, DiskSize: 100} // others fill the disk
		want := func(tasks string) {
			t.Helper()
			if got := strings.Join(r.tasks(s), " "); got != tasks {
				t.Errorf("got %q, want %q", got, tasks)
			}
		}
		want("")
		r.ToDo.Set(report.RescuePassword, true)
		r.ToDo.Set(report.SecondSecret, true)
		want("rescue-password")
		time.Sleep(forgottenAfter)
		r.ToDo.Set(report.SecondSecret, true) // another SIGHUP
		r.ToDo.Set(report.RescuePassword, false)
		want("cluster-secret-also")
		r.ToDo.Set(report.SecondSecret, false)
		r.W, s.Stored = 1, 80
		want("disk-low quorum-of-one")
	})
}
