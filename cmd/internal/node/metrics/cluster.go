package metrics

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/coordinator/route"
)

// collectMembership sends who this node is, and which other members it reaches. The cluster's ID
// lets a rule combine the nodes of one cluster, however Prometheus labels its targets. The labels
// avoid "node" and "cluster", which Kubernetes setups give to their targets.
func (m *Collector) collectMembership(out chan<- prometheus.Metric) {
	mesh := m.Status.Mesh
	v, clusterID := mesh.View(), ""
	if v.Ring != nil {
		clusterID = fmt.Sprintf("%016x", v.Ring.Config().Cluster)
		up := prometheus.NewDesc("dynaring_member_up", "Whether this node reaches another member.",
			[]string{"cluster_id", "member"}, nil)
		for _, name := range mesh.Others(v.Ring) {
			out <- prometheus.MustNewConstMetric(up, prometheus.GaugeValue,
				oneIf(mesh.Up(v, name)), clusterID, name)
		}
	}
	m.collectShortage(out, clusterID)
	m.collectSiblings(out, clusterID)
	info := prometheus.NewDesc("dynaring_node_info", "This node's cluster (empty until it joins), name and release.",
		[]string{"cluster_id", "member", "version"}, nil)
	out <- prometheus.MustNewConstMetric(info, prometheus.GaugeValue, 1, clusterID, mesh.Self, v.Members[mesh.Self].Version)
}

// collectShortage sends the slots that lack a quorum, in a label, so that an alert can name them.
func (m *Collector) collectShortage(out chan<- prometheus.Metric, clusterID string) {
	count, names := 0, ""
	if short, ok := errors.AsType[*route.ShortageError](m.Status.Coordinator.Shortage()); ok {
		count, names = short.Slots, short.SlotNames()
	}
	desc := prometheus.NewDesc("dynaring_unavailable_slots", "Slots in which some commands lack a quorum.", []string{"cluster_id", "slots"}, nil)
	out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(count), clusterID, names)
}

// collectSiblings sends one series, for the key with the most siblings. A key's name may be a secret, so
// metrics that anybody may read give only its slot.
func (m *Collector) collectSiblings(out chan<- prometheus.Metric, clusterID string) {
	count, key := 0, ""
	if keys := m.Status.Replica.Siblings().Keys(); len(keys) > 0 {
		count, key = keys[0].Siblings, status.DescribeKey(keys[0], m.NeedsLogin)
	}
	desc := prometheus.NewDesc("dynaring_most_siblings", "Siblings of the key that is nearest to --max-siblings, from a quarter of that on.",
		[]string{"cluster_id", "key"}, nil)
	out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(count), clusterID, key)
}

// collectWarnings sends conditions that depend on the node's settings, so that an alert rule needs
// no threshold that has to agree with them.
func (m *Collector) collectWarnings(gauge func(name, help string, v float64)) {
	_, size := m.Status.Store.DiskSpace()
	gauge("disk_size_bytes", "Size of the data directory's file system.", float64(size))
	gauge("disk_full", "Whether writes are refused for lack of space.", oneIf(m.Status.Store.Metrics().DiskFull))
	backups := m.Status.Backups.Status()
	gauge("backup_due", "Whether the last backup is older than --backup-schedule allows.",
		oneIf(backups.IsBehindSchedule(backups.Now)))
	gauge("certificate_expiring", "Whether a certificate has expired, or is about to.",
		oneIf(m.Status.PeerTLS.Status().Warning != "" || m.Status.ClientCerts.Warning() != ""))
}
