package workload

import (
	"cmp"
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/acl"
)

// maxClientName is how many bytes of a client's name a member reports.
const maxClientName = 128

// slowCommand is an entry of a member's slow log. JSON would change strings that are not UTF-8, so
// the arguments are bytes.
type slowCommand struct {
	Node         string
	ID, At       int64
	Micros       int64
	Args         [][]byte
	Keys         []wire.KeyLabel
	Addr, Client string
}

func (s *Surveyor) localSlowCommands() (commands []slowCommand) {
	for _, e := range s.opts.Server().SlowLog.Latest(maxEntries) {
		c := slowCommand{
			Node: s.opts.Mesh.Self, ID: e.ID, At: e.At, Micros: e.Took.Microseconds(), Keys: e.Keys,
			Addr: e.Addr, Client: e.Name[:min(len(e.Name), maxClientName)],
		}
		for _, arg := range e.Args {
			c.Args = append(c.Args, []byte(arg))
		}
		commands = append(commands, c)
	}
	return commands
}

// isVisibleTo reports whether a user may see a command. If its keys are not known, its arguments may
// still name any key, as those of KEYS or EVAL do.
func (c *slowCommand) isVisibleTo(user *acl.User) bool {
	hidden := func(key wire.KeyLabel) bool { return !mayRead(user, key) }
	return user.MayReadAllKeys() || len(c.Keys) > 0 && !slices.ContainsFunc(c.Keys, hidden)
}

// SlowLog returns the reply of DCLUSTER SLOWLOG.
func (s *Surveyor) SlowLog(ctx context.Context, user *acl.User, count int) (any, error) {
	answers, unanswered, err := survey[[]slowCommand](ctx, s, topicSlowLog)
	if err != nil {
		return nil, err
	}
	var all []slowCommand
	for _, a := range answers {
		all = append(all, a.value...)
	}
	slices.SortStableFunc(all, func(a, b slowCommand) int { return cmp.Compare(b.At, a.At) })
	var commands []any
	for _, c := range all {
		if len(commands) < count && c.isVisibleTo(user) {
			commands = append(commands, proto.Map{
				"node", c.Node, "id", c.ID, "time", c.At, "micros", c.Micros, "args", c.Args, "client", c.Addr, "client-name", c.Client,
			})
		}
	}
	return proto.Map{"commands", commands, "unanswered", unanswered, "outdated", noneOutdated}, nil
}
