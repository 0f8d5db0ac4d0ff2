package resp

import (
	"fmt"
	"strings"
	"testing"
)

// The payload of a RESTORE is the only argument that may be longer than a value.
func TestPayloadMayExceedMaxValue(t *testing.T) {
	t.Parallel()
	const maxValue = 100
	for text, taken := range map[string]bool{
		"RESTORE k 0 #": true, "restore-asking k 0 # REPLACE": true, "FUNCTION RESTORE #": true,
		"RESTORE # 0 p": false, "RESTORE k 0 p #": false, "HSET k f #": false, "FUNCTION LOAD #": false,
	} {
		words := strings.Fields(strings.Replace(text, "#", strings.Repeat("x", maxValue+1), 1))
		sent := fmt.Appendf(nil, "*1\r\n$4\r\nPING\r\n*%d\r\n", len(words))
		for _, w := range words {
			sent = fmt.Appendf(sent, "$%d\r\n%s\r\n", len(w), w)
		}
		f := newFramer(maxValue)
		f.wrote(copy(f.space(), sent))
		if got, err := f.take(2, false); err != nil || len(got) != 2 || (got[1].Refused == "") != taken {
			t.Errorf("%s: %q, %v", text, got, err)
		}
	}
}
