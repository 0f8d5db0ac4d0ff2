package command

import "testing"

// Only a redo record is spared by eviction, not a client's key that begins like one.
func TestFlushingNode(t *testing.T) {
	if node, ok := FlushingNode(FlushRecordKey(1, "n1")); node != "n1" || !ok {
		t.Errorf("%q, %v", node, ok)
	}
	for _, key := range []string{"dynaring:flush:", "dynaring:flush:last", "dynaring:flush:42:n1"} {
		if IsFlushRecord([]byte(key)) {
			t.Errorf("%s counts as a redo record", key)
		}
	}
}
