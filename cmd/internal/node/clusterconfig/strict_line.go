package clusterconfig

import (
	"context"
	"errors"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/strict"
)

// The strict-prefixes of a file or flag seed a cluster that has never had any. An edit of that line counts by
// compare-and-swap, as in edits.go, so that an outdated file never makes a strict key an ordinary one.

// lastStrictLineKey names the row of the line that this node has last dealt with.
const lastStrictLineKey = "last-strict-prefixes"

// strictLine is what a node has done about its file's strict-prefixes.
type strictLine struct {
	last    maxdata.Parameters // the row; only the start and Run use it
	refusal string             // the last one that was logged; likewise
	isTried bool               // since the start, whatever the result; Table.mu guards it
}

// followStrictLine applies a new or edited line. Clients wait for the first attempt to seed, so that a new
// cluster takes no write before it has the prefixes of its files.
func (t *Table) followStrictLine(ctx context.Context) {
	err := t.applyStrictLine(ctx)
	refusal, isRefused := errors.AsType[command.Fault](err)
	if isRefused && string(refusal) != t.strictLine.refusal {
		t.opt.Logger.Warn("strict-prefixes of the file or flag has no effect until the cluster accepts it", "err", err)
	} else if err != nil {
		t.opt.Logger.Debug("the cluster has not accepted this node's strict-prefixes", "err", err)
	}
	t.strictLine.refusal = string(refusal)
	t.opt.OnStrictRefusal(isRefused)

	t.mu.Lock()
	isFirst := !t.strictLine.isTried
	t.strictLine.isTried = true
	t.mu.Unlock()
	if isFirst {
		t.refresh()
	}
}

func (t *Table) applyStrictLine(ctx context.Context) error {
	file, known, _ := t.layers()
	value, given := file[strict.ParameterName]
	last, dealt := t.strictLine.last[strict.ParameterName]
	_, isSeeded := known[strict.ParameterName] // it is not if all members have lost the register
	if !given || dealt && last == value && (isSeeded || value == "") {
		return nil
	}
	if err := t.checkStrictChange(selectStrictEdit(t.strictLine.last, value, known)); err != nil {
		return err // without a round of consensus, because this is repeated until the obstacle has gone
	}
	err := t.changeRegister(ctx, func(cluster maxdata.Parameters) (maxdata.Parameters, error) {
		edit := selectStrictEdit(t.strictLine.last, value, cluster)
		return merge(cluster, edit), t.checkStrictChange(edit)
	})
	if err != nil {
		return err
	}
	row := maxdata.Parameters{strict.ParameterName: value}
	if err := t.saveRow(lastStrictLineKey, row); err != nil {
		return err
	}
	t.strictLine.last = row
	return nil
}

// selectStrictEdit returns the change that a line's value makes: none if the cluster has that value, or
// has got one other than the line's last.
func selectStrictEdit(last maxdata.Parameters, value string, cluster maxdata.Parameters) maxdata.Parameters {
	previous, dealt := last[strict.ParameterName]
	theirs, set := cluster[strict.ParameterName]
	if theirs == value || set && (!dealt || theirs != previous) {
		return nil
	}
	return maxdata.Parameters{strict.ParameterName: value}
}
