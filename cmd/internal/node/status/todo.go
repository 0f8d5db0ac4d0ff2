package status

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// forgottenAfter is how long a setting that belongs to a change in several rounds may stay, before
// it is reported. Between the rounds, operators wait for "All is well".
const forgottenAfter = 24 * time.Hour

// ToDo holds what a node's settings leave for the operator to do. The zero value holds nothing.
type ToDo struct {
	mu    sync.Mutex
	since map[report.Task]time.Time
}

// Set records whether a task is open. A task that is open already keeps its age.
func (t *ToDo) Set(task report.Task, open bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.since == nil {
		t.since = map[report.Task]time.Time{}
	}
	if !open {
		delete(t.since, task)
	} else if t.since[task].IsZero() {
		t.since[task] = time.Now()
	}
}

// due returns the tasks to report, sorted.
func (t *ToDo) due() (tasks []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, task := range slices.Sorted(maps.Keys(t.since)) {
		inRounds := task == report.SecondSecret || task == report.TLSTransition
		if !inRounds || time.Since(t.since[task]) >= forgottenAfter {
			tasks = append(tasks, string(task))
		}
	}
	return tasks
}

// tasks returns the open tasks of the node whose other status is s.
func (r *Reporter) tasks(s *Record) []string {
	tasks := r.ToDo.due()
	if s.DiskFree < s.DiskSize/5 && s.DiskFree < s.Stored { // as the alert DynaringDiskLow
		tasks = append(tasks, string(report.DiskLow))
	}
	if r.UserFile != nil && r.UserFile.PasswordIsIgnored() {
		tasks = append(tasks, string(report.IgnoredPassword))
	}
	if r.Server != nil && r.Mesh.View().Ring != nil && r.Server.LacksReplicas() {
		tasks = append(tasks, string(report.NoReplicas))
	}
	if r.R == 1 && r.W == 1 {
		tasks = append(tasks, string(report.QuorumOfOne))
	}
	return tasks
}
