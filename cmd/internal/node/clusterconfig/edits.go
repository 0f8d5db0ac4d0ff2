package clusterconfig

import (
	"context"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/resp/admin"
)

// As with Redis, an operator changes the settings for eviction by editing the file and restarting.
// So each node stores what its file last said, and applies an edit to the register by
// compare-and-swap: only if the cluster still has the file's previous value. A file that is merely
// outdated thus never overrules a CONFIG SET, which could evict keys.

// lastFileKey names the row of those settings as the file last had them.
const lastFileKey = "last-eviction-settings"

// loadRow reads a row with lines of the file. It returns nil if there is none.
func (t *Table) loadRow(key string) (maxdata.Parameters, error) {
	row, err := t.opt.Store.GetMeta(key)
	if err != nil {
		return nil, err
	}
	return decode(row)
}

func (t *Table) saveRow(key string, lines maxdata.Parameters) error {
	b := t.opt.Store.NewBatch()
	b.MarkFreesSpace() // a few bytes, which a full disk must not refuse
	b.SetMeta(key, encode(lines))
	return t.opt.Store.Write(b)
}

// applyEdits gives the cluster the settings for eviction that have changed in the file. Until the
// cluster has had a max-data, seed does that.
func (t *Table) applyEdits(ctx context.Context) error {
	file, known, _ := t.layers()
	file = merge(file)
	maps.DeleteFunc(file, func(name, _ string) bool { return !slices.Contains(maxdata.ParameterNames, name) })
	row := merge(file, maxdata.Parameters{admin.MaxmemoryName: t.opt.MaxmemoryLine})
	if known[maxdata.MaxDataName] == "" || maps.Equal(row, t.lastFile) {
		return nil
	}
	if t.opt.OnlyMaxmemory && t.opt.MaxmemoryLine == t.lastFile[admin.MaxmemoryName] {
		delete(file, maxdata.MaxDataName) // the removal of max-data must not revive a forgotten maxmemory
	}
	if t.lastFile != nil {
		err := t.changeRegister(ctx, func(cluster maxdata.Parameters) (maxdata.Parameters, error) {
			return merge(cluster, selectEdits(t.lastFile, file, cluster)), nil
		})
		if err != nil {
			return err
		}
	}
	if err := t.saveRow(lastFileKey, row); err != nil {
		return err
	}
	t.lastFile = row
	return nil
}

// selectEdits returns the values of a file that differ from its last ones. They count together or not
// at all, so that no new max-data evicts by a policy that the operator has meant to replace.
func selectEdits(last, file, cluster maxdata.Parameters) maxdata.Parameters {
	defaults := maxdata.Defaults().Parameters()
	last, cluster, edits := merge(defaults, last), merge(defaults, cluster), maxdata.Parameters{}
	for name, value := range file {
		switch {
		case value == last[name], value == cluster[name]:
		case cluster[name] != last[name]:
			return nil
		default:
			edits[name] = value
		}
	}
	return edits
}
