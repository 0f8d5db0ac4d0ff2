package migrate

import (
	"fmt"
	"math"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/storage/rdb"
)

// A key goes with all its siblings, or stays (invariant: no dropped sibling).

// isUnknownPayload reports whether a server has refused a RESTORE because it cannot hold siblings. The replies are
// those of Redis, of an older dynaring, and of one in the middle of its upgrade.
func isUnknownPayload(refusal error) bool {
	text := refusal.Error()
	return strings.Contains(text, "Bad data format") || strings.Contains(text, "unknown type") || strings.Contains(text, "upgrade the others first")
}

// withoutSiblings returns the payload that a target without siblings gets of a key, or refuses the key.
func withoutSiblings(key, payload []byte) ([]byte, error) {
	v, err := rdb.Parse(payload, math.MaxInt)
	if err != nil {
		return nil, err
	}
	if v.NeedsMerge() {
		return nil, command.Fault(fmt.Sprintf("ERR the key %.128q has siblings, which the target instance cannot hold: merge them with DGET and DPUT first", key))
	}
	return rdb.Append(nil, v.WithoutSiblings()), nil
}
