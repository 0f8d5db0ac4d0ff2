package clusterconfig

import "github.com/dynaring/dynaring/coordinator/strict"

// refreshStrictPrefixes puts the register's strict-prefixes in force. mu is held.
func (t *Table) refreshStrictPrefixes() {
	prefixes, _ := strict.Parse(t.cluster[strict.ParameterName]) // CONFIG SET has checked them
	if prefixes.String() != t.opt.Strict.Prefixes().String() {
		t.opt.Strict.Set(prefixes)
		t.opt.Logger.Info("the cluster's strict keys have changed", strict.ParameterName, prefixes.String())
	}
}
