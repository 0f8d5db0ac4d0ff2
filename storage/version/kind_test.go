package version

import "testing"

func TestKindsHaveTheirOwnNames(t *testing.T) {
	t.Parallel()
	for k := range LastKind + 1 {
		if named, ok := KindNamed(k.String()); k.String() == "" || !ok || named != k || k > kindMask {
			t.Errorf("kind %d is named %q, which is kind %d", k, k, named)
		}
	}
	if named, ok := KindNamed((LastKind + 1).String()); ok {
		t.Errorf("an unknown kind is taken for a %v", named)
	}
}
