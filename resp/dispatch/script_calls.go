package dispatch

import (
	"slices"
	"time"
)

// ScriptCalls is what one run of a script has called, for the statistics and MONITOR. A script may
// run several times, so its calls are collected, and only those of its last run are reported.
type ScriptCalls struct {
	Script [][]byte // the command that has run the script
	Took   time.Duration

	Counts    []CallCount
	Errors    map[string]int64 // the error replies to its calls, by their first word
	Monitored []MonitoredCall

	lastError      string
	monitoredBytes int
}

// CallCount is how often a script has called one command.
type CallCount struct {
	Command       *Command
	Calls, Failed int64
}

// MonitoredCall is a call that monitors are to see.
type MonitoredCall struct {
	DB   uint8
	Args [][]byte
}

// maxMonitoredBytes bounds the calls of one script that are kept for monitors. An argument takes
// argumentCost besides its bytes.
const (
	maxMonitoredBytes = 16 << 20
	argumentCost      = 32
)

func (s *ScriptCalls) countOf(r *Command) *CallCount {
	at := slices.IndexFunc(s.Counts, func(c CallCount) bool { return c.Command == r })
	if at < 0 {
		at, s.Counts = len(s.Counts), append(s.Counts, CallCount{Command: r})
	}
	return &s.Counts[at]
}

// Add records a call.
func (s *ScriptCalls) Add(c *Caller, r *Command, args [][]byte) {
	s.countOf(r).Calls++
	if !c.Server.Monitors.Active() || r.HasFlag("admin") {
		return
	}
	for _, a := range args {
		s.monitoredBytes += argumentCost + len(a)
	}
	if s.monitoredBytes <= maxMonitoredBytes {
		s.Monitored = append(s.Monitored, MonitoredCall{c.Session.DB, args})
	}
}

// AddError records the error reply to a call. r is nil if the call was refused.
func (s *ScriptCalls) AddError(r *Command, reply []byte) {
	if r != nil {
		s.countOf(r).Failed++
	}
	if s.Errors == nil {
		s.Errors = map[string]int64{}
	}
	s.lastError = string(reply[:slices.IndexFunc(reply, func(c byte) bool { return c == ' ' || c == '\r' })])
	s.Errors[s.lastError]++
}

// EndScript hands the calls of a script that has ended to the caller's batch. If the script has failed,
// its reply stands for its last error, which is not counted twice.
func (c *Caller) EndScript(s *ScriptCalls, failed bool) {
	if failed && s.lastError != "" {
		s.Errors[s.lastError]--
	}
	if len(c.Scripts) > 0 && &c.Scripts[0].Script[0] == &s.Script[0] { // its MULTI runs again
		c.Scripts = c.Scripts[:0]
	}
	c.Scripts = append(c.Scripts, s)
}
