package resp

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
)

// commandSpec is one command, and its handler. Its arity, its key positions and its documentation
// come from coordinator/command/docs.
//
// One of three fields carries the command out. A command on keys has on, which is in
// coordinator/command. A command that waits for other nodes has start, so that several of
// a pipeline can be under way at once: start begins the command, and returns a function
// that waits for the answers and appends the reply. All others have exec; so do commands that
// treat several keys together, beside on.
type commandSpec struct {
	Name string // lower case; a subcommand's follows its container's: "client|id"

	Refused fault // the reply of a command that is always refused; "": it is carried out
	Run     handler
	Start   func(b *batch, args [][]byte) func(*batch)
	OnKeys  *command.Command                            // carries it out on each of its keys
	finds   func(b *batch, args [][]byte) (*job, error) // what exec runs, if that is a script or a function

	Partly string // how the command differs from Redis's, and why, for people

	FindKeys func(args [][]byte) (first, last int) // finds all its keys; nil: its documentation says where they are

	Arity                      int // arguments with the name; negative: at least that many
	FirstKey, LastKey, KeyStep int // positions of keys, as in COMMAND INFO; 0: none

	Info                                 *command.Info
	flags, cats                          string     // as COMMAND INFO lists them
	KeyRanges                            []keyRange // where its keys are; shard channels are not keys
	Subcommands                          []*commandSpec
	NoAuth, Writes, WhileSubscribed, sub bool  // derived from flags and name
	Cacheable                            bool  // a client may cache what it answers
	Queued                               bool  // kept until EXEC if it comes after MULTI
	Meter                                meter // its calls and errors, for INFO
}

// handler carries a command out, and returns the reply: see Command.Run.
type handler = func(b *batch, args [][]byte) any

// keyRange tells where some of a command's keys are, and what the command does to them.
type keyRange struct {
	*command.KeySpec
	access string
	where  func(args [][]byte) (first, last int) // row.where
}

// Range is as in [command.KeySpec].
func (k keyRange) Range(args [][]byte) (first, last, step int) {
	if k.where != nil {
		first, last = k.where(args)
		return first, last, 1
	}
	return k.KeySpec.Range(args)
}

func (k keyRange) IsEmpty(args [][]byte) bool {
	first, last, _ := k.Range(args)
	return last < first && !k.Unknown() && !k.Optional()
}

// table is every command by its lower-case name, and in order.
type table struct {
	Rows    []*commandSpec          // without subcommands
	byName  map[string]*commandSpec // subcommands too, by their full names
	longest int
}

// newTable makes the table. Rows of subcommands have to follow that of their container.
func newTable(groups ...[]*commandSpec) (*table, error) {
	t := &table{byName: make(map[string]*commandSpec)}
	known, err := command.All()
	if err != nil {
		return nil, err
	}
	for _, r := range slices.Concat(groups...) {
		if r.Info = known[r.Name]; r.Info == nil {
			return nil, fmt.Errorf("resp: the command %s is not in coordinator/command/docs", r.Name)
		}
		r.complete()
		t.byName[r.Name] = r
		t.longest = max(t.longest, len(r.Name))
		if !r.sub {
			t.Rows = append(t.Rows, r)
			continue
		}
		of, _, _ := strings.Cut(r.Name, "|")
		container := t.byName[of]
		if container == nil {
			return nil, fmt.Errorf("resp: the command %s comes before its container", r.Name)
		}
		container.Subcommands = append(container.Subcommands, r)
	}
	return t, nil
}

// complete fills in what follows from the command's documentation.
func (r *commandSpec) complete() {
	i := r.Info
	r.Arity, r.sub = i.Arity, i.Container != ""
	r.flags, r.cats = strings.Join(i.Flags, " "), strings.Join(i.Categories, " ")
	r.NoAuth = contains(r.flags, "no_auth")
	r.Cacheable = contains(r.flags, "readonly") && !contains(r.cats, "@pubsub") && !contains(r.cats, "@scripting")
	r.Writes = contains(r.flags, "write") || contains(replicated, r.Name)
	r.WhileSubscribed = contains(subscriberCommands, r.Name)
	r.Queued = !contains(neverQueued, r.Name)
	for n := range i.Keys {
		k := &i.Keys[n]
		if !k.Counted() && !k.Unknown() && !k.Named() {
			r.LastKey = k.Last()
			if n == 0 {
				r.FirstKey, r.KeyStep = k.First(), k.Step()
			}
		}
		if !slices.Contains(k.Flags, "not_key") && (r.FindKeys == nil || r.KeyRanges == nil) {
			r.KeyRanges = append(r.KeyRanges, keyRange{k, strings.Join(k.Flags, " "), r.FindKeys})
		}
	}
}

// Commands that Redis treats as writes, since it replicates them, although they do not have
// the flag "write".
const replicated = "publish spublish pfcount eval evalsha fcall"

// Commands that a client may still send in RESP2 while it is subscribed.
const subscriberCommands = "subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe ping quit reset"

// Commands that are carried out at once, even after MULTI.
const neverQueued = "multi exec discard watch quit reset"

// contains reports whether w is one of the words of s.
func contains(s, w string) bool {
	for f := range strings.FieldsSeq(s) {
		if f == w {
			return true
		}
	}
	return false
}

// Find returns the row of a command or subcommand, nil if there is none.
func (t *table) Find(args [][]byte) *commandSpec {
	r := t.Named(args[0], nil)
	switch {
	case r == nil || r.sub:
		return nil
	case r.Subcommands == nil || len(args) < 2:
		return r
	}
	return t.Named(args[0], args[1])
}

// Named returns the row with a name, or with a name and a subcommand, in upper or lower case.
func (t *table) Named(name, sub []byte) *commandSpec {
	var room [64]byte
	if len(name)+1+len(sub) > min(t.longest+1, len(room)) {
		return nil
	}
	lower := command.AppendLower(room[:0], name)
	if sub != nil {
		lower = command.AppendLower(append(lower, '|'), sub)
	}
	return t.byName[string(lower)]
}

// Known is a command that a server knows, with its documentation, and how clients have used it
// since the start or the last ResetStats.
type Known struct {
	*command.Info
	Partly string // how it differs from Redis's, and why, for people; "": it does not

	Calls, Failed int64 // carried out; of them, answered with an error
	Rejected      int64 // refused before they began
	Took          time.Duration
	Latency       *Histogram // of the calls; nil: none was measured
}

// Commands returns all commands of the server. Subcommands follow their container.
func (s *Server) Commands() (all []Known) {
	for _, r := range s.Table.Rows {
		for _, r := range append([]*commandSpec{r}, r.Subcommands...) {
			m := &r.Meter
			all = append(all, Known{
				r.Info, r.Partly, m.calls.Load(), m.failed.Load(), m.rejected.Load(), time.Duration(m.nanos.Load()), m.latency.Load(),
			})
		}
	}
	return all
}

// Find returns the command or subcommand that a client's words begin with, nil if there is none.
func (s *Server) Find(words [][]byte) *command.Info {
	if r := s.Table.Find(words); r != nil {
		return r.Info
	}
	return nil
}

// Lookup finds the row of a command and checks its arity. Its errors are Redis's. If
// the command exists, lookup returns the row together with the error.
func (t *table) Lookup(args [][]byte) (*commandSpec, error) {
	r := t.Find(args)
	switch {
	case r == nil && t.Find(args[:1]) != nil:
		return nil, errUnknownSubcommand(args)
	case r == nil:
		return nil, errUnknownCommand(args)
	case !r.Takes(len(args)):
		return r, errArity(r.Name)
	case r.Refused != "":
		return r, r.Refused
	}
	return r, nil
}

// Takes reports whether a command may have n arguments, its name included.
func (r *commandSpec) Takes(n int) bool { return command.Takes(r.Arity, n) }

// Keys yields the position of each key among a command's words, and what the command does to it.
func (r *commandSpec) Keys(args [][]byte) iter.Seq2[int, string] {
	return func(yield func(at int, access string) bool) {
		for i := range r.KeyRanges {
			first, last, step := r.KeyRanges[i].Range(args)
			for at := first; at <= last; at += step {
				if !yield(at, r.KeyRanges[i].access) {
					return
				}
			}
		}
	}
}
