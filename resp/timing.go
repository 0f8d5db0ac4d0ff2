package resp

import (
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

// Commands that ran together cannot be timed one by one. So each counts as an equal share of
// their time, and the sum is the time that was really spent. The whole time decides whether
// they were slow.

// lap returns how long the batch has worked since the last call.
func (b *batch) lap() time.Duration {
	now := b.s.Now()
	d := max(now.Sub(b.lapStart), 0)
	b.lapStart, b.Now = now, now.UnixMilli() // later commands of the pipeline see the current time
	return d
}

// recordStats counts the commands of the batch's steps, which together took some time.
func (b *batch) recordStats(took time.Duration) {
	if b.ss.inProcess {
		return
	}
	set := b.s.Settings()
	var run struct{ calls, failed int64 } // of neighbouring steps with the same row
	share := took / time.Duration(len(b.steps))
	for i := range b.steps {
		st := &b.steps[i]
		if st.row == nil {
			continue
		}
		if st.rejected {
			st.row.Meter.Reject()
			continue
		}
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

// logSlow adds commands that ran together to the slow log. If their shares of the time are
// long enough, each gets an entry of its own; else one entry stands for all.
func (b *batch) logSlow(set *dispatch.Settings, took, share time.Duration) {
	each := share >= set.SlowerThan
	for i := range b.steps {
		st := &b.steps[i]
		if st.row == nil || st.rejected {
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
	return stats.SlowEntry{At: b.lapStart.Unix(), Took: took, Args: stats.Abbreviate(b.loggable(st.row, st.args), more), Addr: b.ss.Addr, Name: b.ss.Name}
}
