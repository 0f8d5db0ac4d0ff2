package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/rdb"
)

// Every element may be as large as a value, and RESTORE accepts the DUMP of a key with several such.
func TestRestoreTakesWhatDumpGives(t *testing.T) {
	t.Parallel()
	const maxValue = 1000
	for _, write := range []string{
		"SET k #", "RPUSH k #", "HSET k # #", "SADD k #", "ZADD k 1 #", "GEOADD k 1 1 #", "XADD k * # #", "XGROUP CREATE k # 0 MKSTREAM",
	} {
		from, to := newKey(t, 10, maxValue), newKey(t, 10, maxValue)
		for i := range 3 {
			command := strings.Fields(strings.ReplaceAll(write, "#", strings.Repeat(fmt.Sprint(i), maxValue)))
			if got := from.text(command...); got[0] == '-' {
				t.Fatalf("%s: %s", write, got)
			}
		}
		payload := from.do("DUMP", "k")
		if got := to.text("RESTORE", "k", "0", string(payload.Bytes())); got != "+OK\r\n" || to.text("DUMP", "k") != from.text("DUMP", "k") {
			t.Errorf("%s: RESTORE answers %q, or the copy differs", write, got)
		}
	}
}

func TestPayloadsAreBounded(t *testing.T) {
	t.Parallel()
	k := newKey(t, 10, 100)
	for range 3 {
		k.do("RPUSH", "k", strings.Repeat("v", 100))
	}
	three := k.do("DUMP", "k")
	k.MaxCollection = 300
	if got := k.text("DUMP", "k"); !strings.HasPrefix(got, "-ERR the value has 324 bytes, more than the limit of 300 bytes for DUMP and RESTORE") {
		t.Error(got)
	}
	long := make([]byte, 101)
	for want, payload := range map[string][]byte{
		"at least 316 bytes, longer than the limit of 300 bytes for a collection":   three.Bytes(),
		"101 bytes, longer than the limit of 100 bytes (--max-value)":               rdb.Append(nil, rdb.Value{String: long}),
		"an element of 101 bytes, longer than the limit of 100 bytes (--max-value)": rdb.Append(nil, rdb.Value{Kind: rdb.List, Elements: [][]byte{long}}),
	} {
		if got := k.text("RESTORE", "k", "0", string(payload), "REPLACE"); got != "-ERR the value has "+want+"\r\n" {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
