package resp

import (
	"strings"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/hotkeys"
	"github.com/dynaring/dynaring/resp/stats"
)

// Commands that ran together cannot be timed one by one. So each counts as an equal share of
// their time, and the sum is the time that was really spent. The whole time decides whether
// they were slow, and is the latency that their client sees (stats.Traffic).

// lap returns how long the batch has worked since the last call.
func (b *batch) lap() time.Duration {
	now := b.s.Now()
	d := max(now.Sub(b.lapStart), 0)
	b.lapStart, b.Now = now, now.UnixMilli()
	return d
}

// recordStats counts the commands of the batch's steps, which together took some time.
func (b *batch) recordStats(took time.Duration) {
	if b.ss.inProcess {
		b.Scripts = nil
		return
	}
	if len(b.Scripts) > 0 {
		b.recordScriptCalls()
	}
	b.recordTouches(b.steps)
	set, interval := b.s.Settings(), b.s.HotKeys.Interval(b.Now)
	var run struct{ calls, failed int64 } // of neighbouring steps with the same row
	share := took / time.Duration(len(b.steps))
	for i := range b.steps {
		st := &b.steps[i]
		if st.row == nil || st.rejected {
			b.countRefused(st)
			continue
		}
		b.answered[st.row.Kind]++
		b.sampleKeys(st, interval)
		run.calls++
		if st.failed {
			run.failed++
		}
		if i+1 == len(b.steps) || b.steps[i+1].row != st.row || b.steps[i+1].rejected {
			st.row.Meter.Record(run.calls, run.failed, share, set.Histograms)
			run.calls, run.failed = 0, 0
		}
	}
	if set.LatencyThreshold > 0 && took >= set.LatencyThreshold {
		b.s.Latency.Add(eventOf(b.steps), b.lapStart, took)
	}
	if set.SlowerThan >= 0 && took >= set.SlowerThan {
		b.logSlow(set, took, share)
	}
}

// recordScriptCalls counts the commands that the batch's scripts have called, as those of clients are.
func (b *batch) recordScriptCalls() {
	for _, s := range b.Scripts {
		var total int64
		for _, c := range s.Counts {
			total += c.Calls
		}
		for _, c := range s.Counts {
			c.Command.Meter.Record(c.Calls, c.Failed, s.Took/time.Duration(total), b.s.Settings().Histograms)
		}
		b.s.Counters.Commands.Add(total)
		for code, n := range s.Errors {
			for range n {
				b.s.Errors.Add([]byte(code))
			}
			b.s.Counters.Errors.Add(n)
		}
		if b.hooked {
			b.scriptCalls = append(b.scriptCalls, s.Monitored...)
		}
	}
	clear(b.Scripts)
	b.Scripts = b.Scripts[:0]
}

// countRefused counts a step that has not run: its command was refused, or else queued by MULTI.
func (b *batch) countRefused(st *step) {
	if st.row != nil {
		st.row.Meter.Reject()
	}
	if st.err != nil {
		b.answered[stats.KindOther]++
	}
}

// sampleKeys offers the keys of a command to the sampler of hot keys.
func (b *batch) sampleKeys(st *step, interval hotkeys.Interval) {
	if st.row.IsScript && b.ScriptSawSecret { // the secret may be among its keys
		return
	}
	for at, key := range st.row.Keys(st.args) {
		if !interval.Draw() {
			continue
		}
		use := hotkeys.Use{DB: st.db, Key: st.args[at], Write: !strings.HasPrefix(key.AccessFor(st.args), "RO")}
		b.s.HotKeys.Add(b.Now, interval, use)
	}
}

// logSlow adds commands that ran together to the slow log. If their shares of the time are
// long enough, each gets an entry of its own; else one entry stands for all.
func (b *batch) logSlow(set *dispatch.Settings, took, share time.Duration) {
	each := share >= set.SlowerThan
	for i := range b.steps {
		st := &b.steps[i]
		if st.row == nil || st.rejected || st.row.Name == "exec" && !st.failed { // its commands have the time
			continue
		}
		if !each {
			b.s.SlowLog.Add(b.slowEntry(st, took, len(b.steps)-i-1), set.SlowLogLength)
			return
		}
		b.s.SlowLog.Add(b.slowEntry(st, share, 0), set.SlowLogLength)
	}
}

// eventOf returns the latency monitor's event for steps that ran together.
func eventOf(steps []step) string {
	for i := range steps {
		if r := steps[i].row; r != nil && !r.HasFlag("fast") {
			return stats.EventCommand
		}
	}
	return stats.EventFastCommand
}

// slowEntry returns the slow log's entry for a command. more is how many commands of its pipeline ran
// with it and have no entry of their own.
func (b *batch) slowEntry(st *step, took time.Duration, more int) stats.SlowEntry {
	return stats.SlowEntry{
		At: b.lapStart.Unix(), Took: took, Args: stats.Abbreviate(b.loggable(st.row, st.args), more),
		Addr: b.ss.Addr, Name: b.ss.Name, Keys: labelKeys(st),
	}
}

// labelKeys returns [stats.SlowEntry.Keys] for a command. The labels name no database, because
// permissions do not depend on it.
func labelKeys(st *step) (keys []wire.KeyLabel) {
	if st.row.IsScript || st.row.OnKeys != nil && st.row.OnKeys.ReadsUndeclaredKeys(st.args) {
		return nil // its arguments may name keys that it does not declare
	}
	for at := range st.row.Keys(st.args) {
		if len(keys) == stats.MaxSlowKeys {
			return nil
		}
		var label wire.KeyLabel
		label.Set(0, st.args[at])
		keys = append(keys, label)
	}
	return keys
}
