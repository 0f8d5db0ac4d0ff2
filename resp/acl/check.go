package acl

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
)

// Reason says what a user lacks the permission for. A greater reason is the more specific one.
type Reason uint8

// The results of a check.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedChannel
)

// String returns the reason as ACL LOG names it.
func (r Reason) String() string { return [...]string{"allowed", "command", "key", "channel"}[r] }

// Verdict is the result of [User.Check]. The zero value allows the command.
type Verdict struct {
	Reason Reason
	At     int // the position of the denied key or channel among the arguments
}

// Object returns what was denied: the command's full name, the key or the channel.
func (v Verdict) Object(cmd *Command, args [][]byte) string {
	if v.Reason == DeniedCommand {
		return cmd.info.Name
	}
	return string(args[v.At])
}

// Check decides whether the user may run a command. args begin with the command's name, and must
// fit its arity. If no selector allows the command, the verdict is that of the one that got
// furthest. Whether the user is enabled matters only for logging in.
func (u *User) Check(cmd *Command, args [][]byte) Verdict {
	if u.unrestricted {
		return Verdict{}
	}
	furthest := Verdict{Reason: DeniedCommand}
	for i := range u.selectors {
		switch v := u.selectors[i].check(cmd, args); {
		case v.Reason == Allowed:
			return v
		case v.Reason > furthest.Reason, v.Reason == furthest.Reason && v.At > furthest.At:
			furthest = v
		}
	}
	return furthest
}

// MayReadKey reports whether the user's key patterns allow reading a key, with whatever command.
func (u *User) MayReadKey(key []byte) bool {
	return slices.ContainsFunc(u.selectors, func(s selector) bool { return s.allKeys || s.allowsKey(key, mayRead) })
}

// MayReadAllKeys reports whether MayReadKey is true of every key.
func (u *User) MayReadAllKeys() bool {
	return slices.ContainsFunc(u.selectors, func(s selector) bool { return s.readsAllKeys() })
}

// MayUseChannel reports whether the user may stay subscribed to a channel or shard channel.
func (u *User) MayUseChannel(channel []byte) bool {
	return slices.ContainsFunc(u.selectors, func(s selector) bool { return s.allowsChannel(channel, false) })
}

// MayUsePattern reports whether the user may stay subscribed to a pattern.
func (u *User) MayUsePattern(pattern []byte) bool {
	return slices.ContainsFunc(u.selectors, func(s selector) bool { return s.allowsChannel(pattern, true) })
}

// The replies of SORT to a user who may not read all keys.
const (
	errSortBy  = command.Fault("ERR BY option of SORT denied due to insufficient ACL permissions.")
	errSortGet = command.Fault("ERR GET option of SORT denied due to insufficient ACL permissions.")
)

// CheckSort returns the reply to a SORT or SORT_RO whose BY or GET option the user may not use, and
// nil for any other command. These options read keys that are no arguments, so one selector must
// allow both the command and reading all keys. Unlike a denial by [User.Check], this is an error
// of the running command: it does not abort a transaction, and ACL LOG and ACL DRYRUN ignore it.
func (u *User) CheckSort(cmd *Command, args [][]byte) error {
	if u.unrestricted || cmd.info.Name != "sort" && cmd.info.Name != "sort_ro" {
		return nil
	}
	if u.ReadsAllKeysWith(cmd, args) {
		return nil
	}
	for i := 2; i < len(args)-1; i++ {
		switch option := args[i]; {
		case equalFold(option, "get"):
			return errSortGet
		case equalFold(option, "by") && bytes.IndexByte(args[i+1], '*') >= 0:
			return errSortBy
		case equalFold(option, "by"), equalFold(option, "store"):
			i++
		}
	}
	return nil
}

// ReadsAllKeysWith reports whether one selector allows both a command and reading all keys.
func (u *User) ReadsAllKeysWith(cmd *Command, args [][]byte) bool {
	for i := range u.selectors {
		if s := &u.selectors[i]; s.readsAllKeys() && s.check(cmd, args).Reason == Allowed {
			return true
		}
	}
	return false
}

func (s *selector) check(cmd *Command, args [][]byte) Verdict {
	if !s.commands.allows(cmd, args) {
		return Verdict{Reason: DeniedCommand}
	}
	if at := s.findDeniedKey(cmd, args); at > 0 {
		return Verdict{DeniedKey, at}
	}
	if at := s.findDeniedChannel(cmd, args); at > 0 {
		return Verdict{DeniedChannel, at}
	}
	return Verdict{}
}

// findDeniedKey returns the position of the first key that the selector does not allow, or 0.
func (s *selector) findDeniedKey(cmd *Command, args [][]byte) int {
	if s.allKeys {
		return 0
	}
	for _, k := range cmd.keys {
		first, last, step := k.Range(args)
		if cmd.findKeys != nil {
			first, last = cmd.findKeys(args)
			step = 1
		}
		if k.variable {
			k.needs = permissionFor(k.AccessFor(args))
		}
		for at := first; at <= min(last, len(args)-1); at += step {
			if !s.allowsKey(args[at], k.needs) {
				return at
			}
		}
	}
	return 0
}

// allowsKey reports whether a single pattern gives all that is needed for the key.
func (s *selector) allowsKey(key []byte, needs permission) bool {
	for _, k := range s.keys {
		if k.gives&needs == needs && matches(k.pattern, key) {
			return true
		}
	}
	return false
}

func (s *selector) readsAllKeys() bool {
	return s.allKeys || slices.ContainsFunc(s.keys, func(k keyPattern) bool {
		return k.gives&mayRead != 0 && string(k.pattern) == "*"
	})
}

// findDeniedChannel returns the position of the first channel that the selector does not allow, or 0.
func (s *selector) findDeniedChannel(cmd *Command, args [][]byte) int {
	switch cmd.channels {
	case noChannels:
		return 0
	case firstIsChannel:
		args = args[:2]
	}
	for at := 1; at < len(args); at++ {
		if !s.allowsChannel(args[at], cmd.channels == allArePatterns) {
			return at
		}
	}
	return 0
}

// allowsChannel allows a pattern only if the selector has the very same pattern.
func (s *selector) allowsChannel(name []byte, isPattern bool) bool {
	return s.allChannels || slices.ContainsFunc(s.channels, func(pattern []byte) bool {
		if isPattern {
			return bytes.Equal(pattern, name)
		}
		return matches(pattern, name)
	})
}

// matches is glob matching in which, as in Redis, not even "*" matches the empty name.
func matches(pattern, name []byte) bool {
	if len(name) == 0 {
		return len(pattern) == 0
	}
	return command.Glob(pattern, name)
}
