package overview

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/workload"
)

const (
	// historyLength is how far back the charts reach.
	historyLength = 5 * time.Minute
	// maxSampleTime is the longest time between two readings that still makes a sample. The
	// counters are read only while a console is open, so an idle cluster pays nothing.
	maxSampleTime = 10 * time.Second
	// firstSampleTime is how long the first page waits for a second reading, to have a rate.
	firstSampleTime = 250 * time.Millisecond
)

// sample is the cluster's load between two readings of its counters.
type sample struct {
	workload.Load
	at       time.Time // of the later reading
	afterGap bool      // nothing was measured just before it
}

// trafficHistory turns the counters of DCLUSTER TRAFFIC into samples. The zero value has none.
type trafficHistory struct {
	samples []sample // the oldest first
	latest  workload.Traffic
	readAt  time.Time // of latest
}

// measuredTraffic is a copy of the history, which later updates leave alone.
type measuredTraffic struct {
	samples []sample
	latest  workload.Traffic // the last reading
}

// update adds a sample, and drops those that are too old.
func (h *trafficHistory) update(r *frame.Request) (measuredTraffic, error) {
	afterGap := time.Since(h.readAt) > maxSampleTime
	if afterGap {
		if err := h.readCounters(r); err != nil {
			return measuredTraffic{}, err
		}
		time.Sleep(firstSampleTime)
	}
	earlier := h.latest
	if err := h.readCounters(r); err != nil {
		return measuredTraffic{}, err
	}
	h.samples = slices.DeleteFunc(h.samples, func(s sample) bool { return h.readAt.Sub(s.at) > historyLength })
	h.samples = append(h.samples, sample{h.latest.Since(earlier), h.readAt, afterGap})
	return measuredTraffic{slices.Clone(h.samples), h.latest}, nil
}

func (h *trafficHistory) readCounters(r *frame.Request) error {
	record, err := r.Record("DCLUSTER", "TRAFFIC")
	if err != nil {
		return err
	}
	h.latest = workload.Traffic{Bounds: listOf[int64](record, "bounds"), Unanswered: record.Texts("unanswered")}
	h.readAt = time.Now()
	for _, n := range record.Records("nodes") {
		h.latest.Nodes = append(h.latest.Nodes, workload.NodeTraffic{
			Name: n.Text("name"), Started: n.Number("started"), Uptime: n.Number("uptime"), Restarted: n.Number("restarted") > 0,
			Commands: n.Number("commands"), Errors: n.Number("errors"), Buckets: listOf[int64](n, "buckets"),
		})
	}
	return nil
}
