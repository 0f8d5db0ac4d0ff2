package explain

import (
	"reflect"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// A replica that does not answer is shown as unknown, which differs from a replica without the
// key.
func TestExplainHolding(t *testing.T) {
	e := New(nil, nil, nil)
	if got, want := e.describe(nodeCopy{holding: holding{Hints: 1}, answered: true}), (proto.Map{"clocks", []string(nil), "digest", nil, "hints", 1, "hinted-clocks", []string(nil)}); !reflect.DeepEqual(got, want) {
		t.Errorf("a replica without the key: %v", got)
	}
	if got, want := e.describe(nodeCopy{}), (proto.Map{"clocks", proto.NullArray{}, "digest", nil, "hints", nil, "hinted-clocks", proto.NullArray{}}); !reflect.DeepEqual(got, want) {
		t.Errorf("a replica that does not answer: %v", got)
	}
}
