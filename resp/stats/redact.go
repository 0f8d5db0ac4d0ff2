package stats

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
)

// redacted is shown in place of users and passwords.
var redacted = []byte("(redacted)")

// secretParameters are the parameters of CONFIG SET whose values no log may show.
var secretParameters = []string{
	"REQUIREPASS", "MASTERAUTH", "MASTERUSER", "PRIMARYAUTH", "PRIMARYUSER", "TLS-KEY-FILE-PASS", "TLS-CLIENT-KEY-FILE-PASS",
	"CLUSTER-SECRET", "CLUSTER-SECRET-ALSO", "RESCUE-PASSWORD", "ACL-USER", "USER", // refused, but tried
}

// Redact returns a command's arguments without user names and passwords, for the slow log, for
// MONITOR and for error replies. It does not change args. A command may be malformed, as by a
// password with a space and without quotes: then all that follows a secret is hidden too.
func Redact(args [][]byte) [][]byte {
	start := innermostCommand(args)
	hide := hiderOf(args[start:])
	if hide == nil {
		return args
	}
	args = slices.Clone(args)
	hide(args[start:])
	return args
}

// RedactAll returns a command with nothing but its name.
func RedactAll(args [][]byte) [][]byte { return [][]byte{args[0], redacted} }

// HasSecret reports whether Redact hides any of the arguments.
func HasSecret(args [][]byte) bool {
	return hiderOf(args[innermostCommand(args):]) != nil && !slices.EqualFunc(args, Redact(args), slices.Equal)
}

// innermostCommand returns where the command begins that ACL DRYRUN or COMMAND GETKEYS asks
// about, and 0 for other commands.
func innermostCommand(args [][]byte) (start int) {
	for {
		switch rest := args[start:]; {
		case len(rest) > 3 && isSubcommand(rest, "ACL", "DRYRUN"):
			start += 3
		case len(rest) > 2 && (isSubcommand(rest, "COMMAND", "GETKEYS") || isSubcommand(rest, "COMMAND", "GETKEYSANDFLAGS")):
			start += 2
		default:
			return start
		}
	}
}

// hiderOf returns the function that overwrites a command's secrets; nil if it never has any.
func hiderOf(args [][]byte) func(args [][]byte) {
	switch {
	case command.Is(args[0], "AUTH"):
		return func(args [][]byte) { hideAll(args[1:]) }
	case isSubcommand(args, "ACL", "SETUSER"):
		return func(args [][]byte) { hideAll(args[2:]) }
	case command.Is(args[0], "HELLO"):
		return hideInHello
	case command.Is(args[0], "MIGRATE"):
		return hideInMigrate
	case isSubcommand(args, "CONFIG", "SET"):
		return hideInConfigSet
	}
	return nil
}

func hideInHello(args [][]byte) {
	for i := 1; i < len(args); i++ {
		if command.Is(args[i], "SETNAME") {
			i++
		} else if command.Is(args[i], "AUTH") {
			i += hideCredentials(args[i+1:], 2, "AUTH", "SETNAME")
		}
	}
}

func hideInMigrate(args [][]byte) {
	const firstOption = 6
	options := []string{"AUTH", "AUTH2", "COPY", "REPLACE", "KEYS"}
	for i := 1; i < len(args); i++ { // from 1, as the client may have left out an argument
		switch {
		case command.Is(args[i], "KEYS") && i >= firstOption:
			return
		case command.Is(args[i], "AUTH"):
			i += hideCredentials(args[i+1:], 1, options...)
		case command.Is(args[i], "AUTH2"):
			i += hideCredentials(args[i+1:], 2, options...)
		}
	}
}

// hideCredentials hides the first n of args, or all unless an option follows these. It returns how
// many it has hidden.
func hideCredentials(args [][]byte, n int, options ...string) int {
	if n >= len(args) || command.OneOf(args[n], options...) < 0 {
		n = len(args)
	}
	hideAll(args[:n])
	return n
}

// hideInConfigSet hides the later parameters too: they could be further words of the password.
func hideInConfigSet(args [][]byte) {
	if i := slices.IndexFunc(args, func(arg []byte) bool { return command.OneOf(arg, secretParameters...) >= 0 }); i >= 0 {
		hideAll(args[i+1:])
	}
}

func hideAll(args [][]byte) {
	for i := range args {
		args[i] = redacted
	}
}

func isSubcommand(args [][]byte, name, sub string) bool {
	return len(args) > 1 && command.Is(args[0], name) && command.Is(args[1], sub)
}
