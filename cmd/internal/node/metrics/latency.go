package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/storage/histogram"
)

// bucketBounds are the upper bounds of the buckets of all histograms, in seconds.
var bucketBounds = []float64{
	.000025, .00005, .0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10,
}

func newHistogram(desc *prometheus.Desc, s *histogram.Snapshot, labels ...string) prometheus.Metric {
	buckets := map[float64]uint64{}
	for _, bound := range bucketBounds {
		buckets[bound] = uint64(s.AtMost(time.Duration(bound * float64(time.Second))))
	}
	return prometheus.MustNewConstHistogram(desc, uint64(s.Total()), s.Seconds(), buckets, labels...)
}

// collectLatency sends the histograms of commands, quorum waits and syncs.
func (m *Collector) collectLatency(out chan<- prometheus.Metric) {
	commands := prometheus.NewDesc("dynaring_command_duration_seconds",
		"Time from reading a command to its reply, without the time blocked on a key.", []string{"kind"}, nil)
	for kind := range stats.NumKinds {
		out <- newHistogram(commands, m.Traffic().Latency[kind].Snapshot(), kind.String())
	}
	waits := prometheus.NewDesc("dynaring_quorum_wait_seconds",
		"Time that a batch of reads or writes waited for R or W replicas.", []string{"op"}, nil)
	quorums := &m.Status.Coordinator.Quorums.Counters
	out <- newHistogram(waits, quorums.ReadWaits.Snapshot(), "read")
	out <- newHistogram(waits, quorums.WriteWaits.Snapshot(), "write")
	syncs := prometheus.NewDesc("dynaring_sync_duration_seconds", "Duration of a sync of the write-ahead log.", nil, nil)
	out <- newHistogram(syncs, m.Status.Store.SyncDurations())
}

// collectLag sends how far each other member lags behind this node.
func collectLag(out chan<- prometheus.Metric, s *status.Record) {
	desc := prometheus.NewDesc("dynaring_replica_lag_seconds",
		"Age of the oldest write on this node that the peer has missed, and is not known to have got since. "+
			"At least the uptime, if the peer is down and has not been compared since the start.", []string{"peer"}, nil)
	for peer := range s.Peers {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, s.LagOf(peer).Seconds(), peer)
	}
}
