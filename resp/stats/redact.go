package stats

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
)

// redacted is shown in place of users and passwords.
var redacted = []byte("(redacted)")

// secretParameters are the parameters of CONFIG SET whose values no log may show.
var secretParameters = []string{"REQUIREPASS", "MASTERAUTH", "MASTERUSER", "TLS-KEY-FILE-PASS", "TLS-CLIENT-KEY-FILE-PASS"}

// Redact returns a command's arguments without user names and passwords, for the slow log and for
// MONITOR. It does not change args.
func Redact(args [][]byte) [][]byte {
	from, to := secrets(args)
	setsConfig := len(args) > 1 && command.Is(args[0], "CONFIG") && command.Is(args[1], "SET")
	if from == to && !setsConfig {
		return args
	}
	args = slices.Clone(args)
	for i := from; i < min(to, len(args)); i++ {
		args[i] = redacted
	}
	for i := 2; setsConfig && i+1 < len(args); i += 2 {
		if slices.Contains(secretParameters, strings.ToUpper(string(args[i]))) {
			args[i+1] = redacted
		}
	}
	return args
}

// secrets returns the range [from, to) of a command's arguments that must not be shown.
func secrets(args [][]byte) (from, to int) {
	switch {
	case command.Is(args[0], "AUTH"):
		return 1, len(args)
	case command.Is(args[0], "HELLO"):
		for i := 2; i < len(args); i++ {
			if command.Is(args[i], "AUTH") {
				return i + 1, i + 3
			}
			i++ // skip the name that follows SETNAME
		}
	case command.Is(args[0], "MIGRATE"):
		for i := 6; i < len(args) && !command.Is(args[i], "KEYS"); i++ {
			if command.Is(args[i], "AUTH") {
				return i + 1, i + 2
			}
			if command.Is(args[i], "AUTH2") {
				return i + 1, i + 3
			}
		}
	}
	return 0, 0
}
