package admin

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Operator answers DCLUSTER, DEXPLAIN and DPEEK. Replies are Go values: see [dispatch.Handler].
// If it refuses a request, the error is a [dispatch.Refusal].
type Operator interface {
	// Change changes the membership.
	Change(context.Context, gossip.Change) error
	// Plan is a dry run of one change, or of several joins, or of several leaves.
	Plan(context.Context, []gossip.Change, *acl.User) (any, error)
	// ChangeSites begins or plans a change of sites, and says what will happen.
	ChangeSites(sites.Change) (any, error)
	// Init creates the cluster unless there is one already, and says which cluster there is.
	Init(context.Context) (any, error)
	Status(context.Context, *acl.User) (any, error)
	Settled(context.Context) (any, error)
	StartCompare() error
	History(context.Context) (any, error)
	Ring(context.Context) (any, error)
	// Explain tells where a key is, or one field of a collection, unless field is nil.
	Explain(ctx context.Context, key wire.Key, field []byte) (any, error)
	// Peek compares the copies of a key, and returns a page of its value.
	Peek(context.Context, Peek) (any, error)
	Backups(context.Context, *acl.User) (any, error)
}

// Peek is the arguments of DPEEK. Node, Version and Cursor are taken from an earlier reply.
type Peek struct {
	Key     wire.Key
	Node    string // whose copy the page is read from; "": a current one
	Version string // the dot of a sibling; "": what a plain read returns
	Cursor  string // where the page begins; "": at the start
}

// askNode returns the handler of a command without arguments that the node answers.
func askNode(node func(context.Context) (any, error)) func(*dispatch.Caller, [][]byte) any {
	return func(c *dispatch.Caller, _ [][]byte) any { return replyOrError(node(c.Context)) }
}

// askNodeAsUser is askNode for a reply that depends on which keys the user may read.
func askNodeAsUser(node func(context.Context, *acl.User) (any, error)) func(*dispatch.Caller, [][]byte) any {
	return func(c *dispatch.Caller, _ [][]byte) any { return replyOrError(node(c.Context, c.Session.User)) }
}

// replyOrError returns the error as the reply, if there is one.
func replyOrError(reply any, err error) any {
	if err != nil {
		return err
	}
	return reply
}

// dexplain shows where a key lives, and what each of its replicas holds of it, or of one field.
func (a *Admin) dexplain(c *dispatch.Caller, args [][]byte) any {
	var field []byte
	if len(args) > 2 {
		if len(args) != 4 || !command.Is(args[2], "FIELD") {
			return command.ErrSyntax
		}
		field = append([]byte{}, args[3]...) // not nil
	}
	return replyOrError(a.opts.Node.Explain(c.Context, wire.Key{Slot: ring.Slot(args[1]), DB: c.Session.DB, Key: args[1]}, field))
}

// dpeek shows how the copies of a key compare, and a page of its value.
func (a *Admin) dpeek(c *dispatch.Caller, args [][]byte) any {
	q := Peek{Key: wire.Key{Slot: ring.Slot(args[1]), DB: c.Session.DB, Key: args[1]}}
	options := map[string]*string{"node": &q.Node, "version": &q.Version, "cursor": &q.Cursor}
	for rest := args[2:]; len(rest) > 0; rest = rest[2:] {
		option := options[strings.ToLower(string(rest[0]))]
		if option == nil || len(rest) < 2 {
			return command.ErrSyntax
		}
		*option = string(rest[1])
	}
	return replyOrError(a.opts.Node.Peek(c.Context, q))
}

// changes are the membership changes that clients may request or plan.
var changes = map[string]ring.Kind{"join": ring.Join, "leave": ring.Leave, "remove": ring.Remove, "replace": ring.Replace, "set": ring.Set}

// readChange parses a membership change: its kind, the name of a member, and its options.
func readChange(args [][]byte) (gossip.Change, error) {
	c := gossip.Change{Kind: changes[strings.ToLower(string(args[0]))], Name: string(args[1])}
	rest := args[2:]
	switch {
	case c.Kind == 0, c.Kind == ring.Replace && len(rest) == 0:
		return c, command.ErrSyntax
	case c.Kind == ring.Replace:
		c.To, rest = string(rest[0]), rest[1:]
	case c.Kind == ring.Leave && len(rest) == 1 && command.Is(rest[0], "CANCEL"):
		c.Kind = ring.Stay
		return c, nil
	}
	for len(rest) > 0 {
		if c.Kind != ring.Join && !c.Force && command.Is(rest[0], "FORCE") {
			c.Force, rest = true, rest[1:]
			continue
		}
		switch {
		case len(rest) < 2 || c.Kind != ring.Join && c.Kind != ring.Set:
			return c, command.ErrSyntax
		case command.Is(rest[0], "WEIGHT"):
			n, err := command.ParseInt32(rest[1])
			if err != nil {
				return c, err
			}
			if n < 1 { // Weight 0 would mean unchanged
				return c, dispatch.Refusal{Err: fmt.Errorf("the weight is %d, must be 1 or more: a node that is to own nothing has to leave the cluster, with DCLUSTER LEAVE", n)}
			}
			c.Weight = int(n)
		case command.Is(rest[0], "ZONE"):
			zone := string(rest[1])
			c.Zone = &zone
		default:
			return c, command.ErrSyntax
		}
		rest = rest[2:]
	}
	return c, nil
}

// dclusterChange changes the membership. It answers OK as soon as the change is on this node's
// disk. The cluster then rebalances in the background.
func (a *Admin) dclusterChange(c *dispatch.Caller, args [][]byte) any {
	change, err := readChange(args[1:])
	if err == nil {
		err = a.opts.Node.Change(c.Context, change)
	}
	return replyOrError(proto.OK, err)
}

// dclusterPlan shows what a change of the members would do.
func (a *Admin) dclusterPlan(c *dispatch.Caller, args [][]byte) any {
	var planned []gossip.Change
	for _, words := range splitChanges(args[2:]) {
		change, err := readChange(words)
		if err != nil {
			return err
		}
		planned = append(planned, change)
	}
	return replyOrError(a.opts.Node.Plan(c.Context, planned, c.Session.User))
}

// splitChanges splits "JOIN a ZONE z JOIN b" before each JOIN, and "LEAVE a LEAVE b" before each LEAVE. These
// keywords are at even positions, so a node or a zone may be called "join". Any other kind of change stays whole.
func splitChanges(args [][]byte) (each [][][]byte) {
	start := 0
	for i := 2; i+1 < len(args) && command.OneOf(args[0], "JOIN", "LEAVE") >= 0; i += 2 {
		if bytes.EqualFold(args[i], args[0]) {
			each, start = append(each, args[start:i]), i
		}
	}
	return append(each, args[start:])
}
