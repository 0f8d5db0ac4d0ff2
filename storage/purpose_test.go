package storage

import "testing"

func TestPurposeOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		mayGrow bool
		change  SizeChange
		want    Purpose
	}{
		{"producer, or a rate limiter with a new visitor", true, SizeChange{Bytes: 1}, Growth},
		{"worker that locks its job", true, SizeChange{Bytes: 300, Shortened: 1}, Drain},
		{"worker that deletes its job", true, SizeChange{Bytes: -900, Shortened: 2}, Shrink},
		{"renewal of a lock", true, SizeChange{}, Shrink},
		{"XREADGROUP, which adds pending entries", false, SizeChange{Bytes: 60}, Delete},
	} {
		if got := PurposeOf(c.mayGrow, c.change); got != c.want {
			t.Errorf("%s: purpose %d, want %d", c.name, got, c.want)
		}
	}
}
