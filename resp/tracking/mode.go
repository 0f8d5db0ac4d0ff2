package tracking

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
)

// Errors in the words of Redis 7.
const (
	errPrefixAlone = command.Fault("ERR PREFIX option requires BCAST mode to be enabled")
	errBcastAndOpt = command.Fault("ERR OPTIN and OPTOUT are not compatible with BCAST")
	errInAndOut    = command.Fault("ERR You can't specify both OPTIN mode and OPTOUT mode")
	errSwitchBcast = command.Fault("ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	errSwitchOpt   = command.Fault("ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
)

// Mode is the options that a client has given to CLIENT TRACKING. It does not change once
// tracking is enabled with it.
type Mode struct {
	Broadcast, OptIn, OptOut, NoLoop bool

	Redirect int64    // the client that gets the invalidations; 0: this one
	Prefixes []string // with Broadcast; sorted
}

// Check returns an error if options contradict each other or the client's old mode. old is nil
// if tracking was off.
func (m *Mode) Check(old *Mode, prefixes [][]byte) error {
	switch {
	case !m.Broadcast && len(prefixes) > 0:
		return errPrefixAlone
	case old != nil && old.Broadcast != m.Broadcast:
		return errSwitchBcast
	case m.Broadcast && (m.OptIn || m.OptOut):
		return errBcastAndOpt
	case m.OptIn && m.OptOut:
		return errInAndOut
	case old != nil && (m.OptIn && old.OptOut || m.OptOut && old.OptIn):
		return errSwitchOpt
	}
	for i, p := range prefixes {
		if old != nil {
			for _, q := range old.Prefixes {
				if overlap(p, []byte(q)) {
					return errOverlap(p, "an existing", []byte(q))
				}
			}
		}
		for _, q := range prefixes[i+1:] {
			if overlap(p, q) {
				return errOverlap(p, "another provided", q)
			}
		}
	}
	return nil
}

func overlap(p, q []byte) bool { return bytes.HasPrefix(p, q) || bytes.HasPrefix(q, p) }

func errOverlap(p []byte, which string, q []byte) error {
	return command.Fault(fmt.Sprintf("ERR Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must not overlap.", command.Quote(p), which, command.Quote(q)))
}

// SetPrefixes gives a broadcast mode its prefixes: those that the client has named now, and those of
// its old mode, which may be nil. To name none is to name the empty prefix.
func (m *Mode) SetPrefixes(old *Mode, named [][]byte) {
	if len(named) == 0 {
		named = [][]byte{nil}
	}
	for _, p := range named {
		m.Prefixes = append(m.Prefixes, string(p))
	}
	if old != nil {
		m.Prefixes = append(m.Prefixes, old.Prefixes...)
	}
	slices.Sort(m.Prefixes)
	m.Prefixes = slices.Compact(m.Prefixes)
}
