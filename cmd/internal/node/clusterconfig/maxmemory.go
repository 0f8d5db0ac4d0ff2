package clusterconfig

import (
	"errors"
	"slices"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// Releases up to 0.14 ignored maxmemory, so a cluster that has run one may hold far more than a
// forgotten line allows. There, that line alone never becomes the first max-data: the node stops,
// and its operator chooses. The register records the cluster's past, because a node with an empty
// disk may bring such a line at any later time.

// ErrChooseBound refuses a maxmemory that would be the first bound of a cluster that has ignored it.
var ErrChooseBound = errors.New("maxmemory had no effect up to release 0.14. Now it bounds each node's data, and this cluster may hold more, " +
	"so choose: set max-data too, to the size at which keys are to be evicted or writes refused; or remove maxmemory (docs/guide/cache.md)")

// ignoredMaxmemoryName is the register's entry for that past.
const ignoredMaxmemoryName = "ignored-maxmemory"

// firstWithMaxmemory is the protocol version of the first release that obeys maxmemory.
const firstWithMaxmemory peer.Version = 10

// PredatesMaxmemory reports whether a data directory's format is that of a release which ignored maxmemory.
func PredatesMaxmemory(format int) bool { return format <= storage.FormatSiblingRows }

// hasIgnoredMaxmemory reports whether the cluster, whose register is given, has run such a release.
func (t *Table) hasIgnoredMaxmemory(cluster maxdata.Parameters) bool {
	return t.hasOldDirectory || cluster[ignoredMaxmemoryName] != "" || t.knowsMemberBefore(firstWithMaxmemory)
}

// checkOldDirectory refuses the start while the node has changed nothing, if its directory is evidence enough.
func (t *Table) checkOldDirectory() error {
	t.hasOldDirectory = PredatesMaxmemory(t.opt.Store.Format())
	cluster, _ := decode(t.Register.Copy().Data) // refresh reports the error
	if t.hasOldDirectory && t.opt.OnlyMaxmemory && cluster[maxdata.MaxDataName] == "" {
		return ErrChooseBound
	}
	return nil
}

// knowsMemberBefore reports whether some member was last heard to speak only older versions of the protocol.
func (t *Table) knowsMemberBefore(version peer.Version) bool {
	v := t.opt.Mesh.View()
	return slices.ContainsFunc(v.Ring.Everyone(), func(m ring.Member) bool {
		meta, heard := v.Members[m.Name]
		return heard && peer.Version(meta.Newest) < version
	})
}
