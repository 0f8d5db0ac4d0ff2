package dispatch

import (
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/access"
)

// AppendTouches appends the uses of keys that a command has made, for LRU and LFU eviction. As in
// Redis, a command that only asks about a key does not use it, and under CLIENT NO-TOUCH only TOUCH
// does. A script uses the keys of the commands that it calls.
func (c *Caller) AppendTouches(dst []access.Touch, r *Command, db uint8, args [][]byte) []access.Touch {
	if r.OnKeys == nil {
		return dst
	}
	switch r.OnKeys.Touch {
	case command.TouchNever:
		return dst
	case command.TouchDeletes:
		for at := range r.Keys(args) {
			dst = append(dst, access.NewTouch(db, args[at], access.Delete))
		}
		return dst
	case command.TouchRestores:
		return appendRestored(dst, db, args)
	}
	if c.Session.NoTouch && r.OnKeys.Touch != command.TouchAlways {
		return dst
	}
	for at, key := range r.Keys(args) {
		kind := access.Write
		if strings.HasPrefix(key.AccessFor(args), "RO") {
			kind = access.Read
		}
		dst = append(dst, access.NewTouch(db, args[at], kind))
	}
	return dst
}

// appendRestored appends the touch of a RESTORE that has succeeded, which begins a key's history anew.
func appendRestored(dst []access.Touch, db uint8, args [][]byte) []access.Touch {
	const firstOption = 4
	kind, value := access.SetFrequency, int64(access.InitialFrequency)
	for i := firstOption; i < len(args); i++ {
		if n, err := command.ParseInt(args[i]); err == nil { // else it is the name of an option
			if value = n; command.Is(args[i-1], "IDLETIME") {
				kind = access.SetIdleTime
			}
		}
	}
	return append(dst, access.NewTouch(db, args[1], access.Write).Setting(kind, value))
}
