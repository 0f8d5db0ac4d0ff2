package storage

import "testing"

func TestPurposeOf(t *testing.T) {
	t.Parallel()
	adds, both := Calls{MayGrow: true}, Calls{MayGrow: true, ScriptRemoves: true}
	for _, c := range []struct {
		name   string
		calls  Calls
		change SizeChange
		want   Purpose
	}{
		{"producer, or a rate limiter with a new visitor", adds, SizeChange{Bytes: 1}, Growth},
		{"producer that trims", both, SizeChange{Bytes: 5000}, Growth},
		{"script that pauses a queue, or limits a rate", both, SizeChange{Bytes: 40}, Upkeep},
		{"worker that locks its job", adds, SizeChange{Bytes: 300, Shortened: 1}, Drain},
		{"worker that deletes its job", adds, SizeChange{Bytes: -900, Shortened: 2}, Shrink},
		{"renewal of a lock", adds, SizeChange{}, Shrink},
		{"XREADGROUP, which adds pending entries", Calls{}, SizeChange{Bytes: 60}, Delete},
	} {
		if got := PurposeOf(c.calls, c.change); got != c.want {
			t.Errorf("%s: purpose %d, want %d", c.name, got, c.want)
		}
	}
}
