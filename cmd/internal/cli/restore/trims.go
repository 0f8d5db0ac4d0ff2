package restore

import (
	"slices"
	"strings"
)

// withoutTrimLimit returns a command without the LIMIT of an exact stream trim. Redis logs an
// approximate trim as the exact one that it came to, but keeps its LIMIT, which no client may send
// with an exact trim.
func withoutTrimLimit(name string, args [][]byte) [][]byte {
	if name != "xadd" && name != "xtrim" {
		return args
	}
	for i := 2; i+1 < len(args); i++ {
		switch strings.ToLower(string(args[i])) {
		case "limit":
			return slices.Delete(args, i, i+2)
		case "maxlen", "minid":
			if string(args[i+1]) != "=" {
				return args
			}
			i += 2
		case "nomkstream", "keepref", "delref", "acked":
		default: // the ID: what follows are fields
			return args
		}
	}
	return args
}
