package health

import (
	"context"
	"log/slog"
	"maps"
	"sync"

	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
)

const (
	maxFailureReport = 2 << 10 // bytes that are kept of a member's report
)

// FailureReports holds the errors that other members reported before they stopped.
type FailureReports struct {
	mu     sync.Mutex
	byName map[string]string
}

func (f *FailureReports) add(name, reason string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byName == nil {
		f.byName = map[string]string{}
	}
	f.byName[name] = reason
}

// Forget drops the report of a member that is back.
func (f *FailureReports) Forget(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byName, name)
}

// All returns the reports by member.
func (f *FailureReports) All() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byName)
}

// ReportFailure tells the other members why this node is about to stop. It is best effort: a member
// that misses the report only sees the node go down.
func ReportFailure(m *mesh.Mesh, why error) {
	m.Ask(context.Background(), m.Others(m.View().Ring), peer.KindFailure, []byte(why.Error()), mesh.AskTimeout)
}

// Serve records the report that another member sent with ReportFailure.
func (f *FailureReports) Serve(req *peer.Request, log *slog.Logger) {
	reason := string(req.Body[:min(len(req.Body), maxFailureReport)])
	f.add(req.From.Name, reason)
	log.Error("a member has failed", "name", req.From.Name, "reason", reason)
	req.Reply(nil)
}
