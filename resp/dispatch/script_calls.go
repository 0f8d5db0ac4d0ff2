package dispatch

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/dynaring/dynaring/storage/codec"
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

// Append appends the encoding of what is counted, for the node that has shipped the script:
//
//	µs, n, n × (command as bytes, calls, failed), n, n × (code as bytes, errors), the last error's code as bytes
func (s *ScriptCalls) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(s.Took.Microseconds())), uint64(len(s.Counts)))
	for _, c := range s.Counts {
		dst = binary.AppendUvarint(binary.AppendUvarint(codec.AppendBytes(dst, c.Command.Name), uint64(c.Calls)), uint64(c.Failed))
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.Errors)))
	for code, n := range s.Errors {
		dst = binary.AppendUvarint(codec.AppendBytes(dst, code), uint64(n))
	}
	return codec.AppendBytes(dst, s.lastError)
}

// Read adds what Append has encoded.
func (s *ScriptCalls) Read(r *codec.Reader, t *Table) {
	s.Took = time.Duration(r.Uint()) * time.Microsecond
	for range r.Count(3) {
		row := t.FindInternal(bytes.Split(r.Bytes(), []byte("|")))
		if c := (CallCount{row, int64(r.Uint()), int64(r.Uint())}); row != nil && c.Calls > 0 {
			s.Counts = append(s.Counts, c)
		}
	}
	if n := r.Count(2); n > 0 {
		s.Errors = make(map[string]int64, n)
		for range n {
			code := string(r.Bytes())
			s.Errors[code] = int64(r.Uint())
		}
	}
	s.lastError = string(r.Bytes())
	r.Check(s.lastError == "" || s.Errors != nil)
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
