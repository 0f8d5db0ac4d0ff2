package dispatch

import (
	"io"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/stats"
)

// Command is a row of the command table. The package that implements the command fills in the
// fields before Info. [NewTable] derives the others.
//
// A command on keys has OnKeys. A command that waits for other nodes has Start, so that several of a
// pipeline can be under way at once. All others have Run, and so does a multi-key command, beside
// OnKeys. A container of subcommands has none of the three.
type Command struct {
	spec.Spec
	Refused command.Fault // the reply of a command that is always refused; "": it runs

	Run    Handler
	Start  func(c *Caller, args [][]byte) (wait func() any) // begins the command; wait returns the reply
	OnKeys *command.Command

	IsScript bool                                  // Run runs a script or a function
	FindKeys func(args [][]byte) (first, last int) // nil: Spec.Keys locates the keys

	AloneInMulti    bool // it writes what no transaction can undo, so a MULTI may have nothing else
	WhileSubscribed bool // allowed in RESP2 while the client is subscribed
	NeverQueued     bool // runs at once, even after MULTI
	Immediate       bool // Run uses nothing but the session, so it need not wait for the commands before it
	Subscribes      bool // it begins or ends subscriptions

	// Derived by NewTable.
	Info                       *spec.Info
	FirstKey, LastKey, KeyStep int        // as in COMMAND INFO; 0: no keys
	KeyRanges                  []KeyRange // shard channels are not keys
	Subcommands                []*Command
	NoAuth                     bool // allowed before authentication
	Writes                     bool // held back by CLIENT PAUSE WRITE, and refused in read-only scripts
	DenyOOM                    bool // refused while an owner of its keys is over max-data
	MayGrow                    bool // it is DenyOOM, or may run commands that are
	Cacheable                  bool // a client may cache its reply
	Queued                     bool // queued until EXEC if it comes after MULTI
	Kind                       stats.Kind
	Meter                      *stats.Meter
	Permission                 *acl.Command // what [acl.User.Check] takes

	// Set by Table.Rename.
	Disabled bool // clients cannot use it
	renamed  bool
}

// Handler runs a command. args begin with the command's name. The reply is a Go value:
//
//	what [proto.AppendValue] takes
//	error             if clients may not see its text, it is logged, and they get a general one
//	command.Chunked   a large reply, which is encoded while it is sent
//	NoReply, HangUp, HangUpLast
type Handler func(c *Caller, args [][]byte) any

// What a handler returns in place of a reply.
type (
	// NoReply sends nothing.
	NoReply struct{}
	// HangUp ends the connection.
	HangUp struct{}
	// HangUpLast is HangUp, but the socket stays open until the node has stopped.
	HangUpLast struct{}
)

// Unbuffered returns the writer that a [command.Chunked] is given, changed so that each Write
// returns only when the socket has taken it. A slow client then costs no memory.
func Unbuffered(w io.Writer) io.Writer {
	if buffered, ok := w.(interface{ Unbuffered() io.Writer }); ok {
		return buffered.Unbuffered()
	}
	return w
}

// Always returns a handler that always gives the same reply.
func Always(reply any) Handler { return func(*Caller, [][]byte) any { return reply } }

// Help handles the HELP subcommand of any container. The text is derived from the subcommands' rows.
func Help(c *Caller, args [][]byte) any {
	container := c.Server.Table.FindInternal(args[:1])
	var subcommands []*spec.Info
	for _, sub := range container.Subcommands {
		subcommands = append(subcommands, sub.Info)
	}
	var lines []proto.Simple
	for _, line := range spec.Help(container.Name, subcommands) {
		lines = append(lines, proto.Simple(line))
	}
	return lines
}

// HasFlag reports whether COMMAND INFO lists a flag for the command.
func (r *Command) HasFlag(flag string) bool { return slices.Contains(r.Info.Flags, flag) }

// InCategory reports whether the command is in an ACL category, such as "@keyspace".
func (r *Command) InCategory(category string) bool {
	return slices.Contains(r.Info.Categories, category)
}

// KeyRange tells where some of a command's keys are, and what the command does to them.
type KeyRange struct {
	*spec.KeySpec
	where func(args [][]byte) (first, last int) // Command.FindKeys
}

// Range is as in [spec.KeySpec].
func (k KeyRange) Range(args [][]byte) (first, last, step int) {
	if k.where != nil {
		first, last = k.where(args)
		return first, last, 1
	}
	return k.KeySpec.Range(args)
}

// IsEmpty reports whether args lack keys that the command requires.
func (k KeyRange) IsEmpty(args [][]byte) bool {
	first, last, _ := k.Range(args)
	return last < first && !k.Unknown() && !k.Optional()
}

// complete fills in what follows from the Spec.
func (r *Command) complete() {
	i := r.Info
	r.Meter = new(stats.Meter)
	r.NoAuth = r.HasFlag("no_auth")
	r.Cacheable = r.HasFlag("readonly") && !r.InCategory("@pubsub") && !r.InCategory("@scripting")
	r.Writes = r.HasFlag("write") || r.MayReplicate
	r.DenyOOM = r.HasFlag("denyoom")
	r.MayGrow = r.DenyOOM || r.IsScript && r.Writes || r.Name == "exec"
	r.Queued = !r.NeverQueued
	for n := range i.Keys {
		k := &i.Keys[n]
		if k.Fixed() {
			r.LastKey = k.Last()
			if n == 0 {
				r.FirstKey, r.KeyStep = k.Index, k.Step
			}
		}
		if k.Access != "not_key" && (r.FindKeys == nil || r.KeyRanges == nil) {
			r.KeyRanges = append(r.KeyRanges, KeyRange{k, r.FindKeys})
		}
	}
	r.Kind = r.classify()
}

// classify returns the kind under which the command's latency is counted.
func (r *Command) classify() stats.Kind {
	switch onKeys := len(r.KeyRanges) > 0; {
	case r.IsScript:
		return stats.KindScript
	case r.Name == "exec":
		return stats.KindTransaction
	case onKeys && r.HasFlag("blocking"):
		return stats.KindBlocking
	case onKeys && r.Writes:
		return stats.KindWrite
	case onKeys:
		return stats.KindRead
	case r.InCategory("@keyspace"):
		return stats.KindKeyspace
	case r.InCategory("@pubsub"):
		return stats.KindPubSub
	}
	return stats.KindOther
}

// Takes reports whether a command may have n arguments, its name included.
func (r *Command) Takes(n int) bool { return command.Takes(r.Arity, n) }

// Keys yields the position of each key in args, and its specification.
func (r *Command) Keys(args [][]byte) iter.Seq2[int, *spec.KeySpec] {
	return func(yield func(int, *spec.KeySpec) bool) {
		for i := range r.KeyRanges {
			first, last, step := r.KeyRanges[i].Range(args)
			for at := first; at <= last; at += step {
				if !yield(at, r.KeyRanges[i].KeySpec) {
					return
				}
			}
		}
	}
}
