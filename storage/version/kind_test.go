package version

import "testing"

func TestKindsHaveTheirOwnNames(t *testing.T) {
	t.Parallel()
	for k := range LastKind + 1 {
		if named, ok := KindNamed(k.String()); k.String() == "" || !ok || named != k || k > kindMask {
			t.Errorf("kind %d is named %q, which is kind %d", k, k, named)
		}
	}
	if named, ok := KindNamed((LastStoredKind + 1).String()); ok {
		t.Errorf("an unknown kind is taken for a %v", named)
	}
}

func TestHowKindsAreStored(t *testing.T) {
	t.Parallel()
	for k := range LastStoredKind + 2 { // with an unknown one
		if k.isOrdered() != (k == List || k == Stream || k == Bitmap) || k.hasCounters() != (k == Hash || k == SortedSet) {
			t.Errorf("a %v is ordered: %v, and has counters: %v", k, k.isOrdered(), k.hasCounters())
		}
	}
}
