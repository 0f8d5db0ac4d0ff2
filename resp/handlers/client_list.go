package handlers

import (
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/session"
)

// Errors in the words of Redis 7.
const (
	errNoClient = command.Fault("ERR No such client")
	errClientID = command.Fault("ERR Invalid client ID")
	errKillID   = command.Fault("ERR client-id should be greater than 0")

	errMaxAgeNumber = command.Fault("ERR maxage is not an integer or out of range")
	errMaxAgeRange  = command.Fault("ERR maxage should be greater than 0")
)

// clientList lists this node's connections, the oldest first.
func clientList(c *dispatch.Caller, args [][]byte) any {
	all, err := selectClients(c, args[2:])
	if err != nil {
		return err
	}
	var text strings.Builder
	for _, cl := range all {
		text.WriteString(c.Describe(cl))
	}
	return proto.Text(text.String())
}

func clientInfo(c *dispatch.Caller, _ [][]byte) any { return proto.Text(c.Describe(c.Session.Client)) }

// selectClients returns the connections that the arguments of a CLIENT LIST select.
func selectClients(c *dispatch.Caller, args [][]byte) (all []*session.Client, err error) {
	switch {
	case len(args) == 0:
		return c.Server.Clients.All(), nil
	case len(args) == 2 && command.Is(args[0], "TYPE"):
		typ, err := clientType(args[1])
		if err != nil {
			return nil, err
		}
		for _, cl := range c.Server.Clients.All() {
			if hasType(cl, typ) {
				all = append(all, cl)
			}
		}
		return all, nil
	case len(args) > 1 && command.Is(args[0], "ID"):
		for _, arg := range args[1:] {
			id, err := command.ParseInt(arg)
			if err != nil {
				return nil, errClientID
			}
			if cl := c.Server.Clients.Get(id); cl != nil {
				all = append(all, cl)
			}
		}
		return all, nil
	}
	return nil, command.ErrSyntax
}

// Types of clients.
const (
	typeNormal  = "normal"
	typePubsub  = "pubsub"
	typeReplica = "replica" // no client has this type
	typeMaster  = "master"  // no client has this type
)

func clientType(name []byte) (string, error) {
	switch {
	case command.Is(name, "NORMAL"):
		return typeNormal, nil
	case command.Is(name, "PUBSUB"):
		return typePubsub, nil
	case command.Is(name, "REPLICA"), command.Is(name, "SLAVE"):
		return typeReplica, nil
	case command.Is(name, "MASTER"):
		return typeMaster, nil
	}
	return "", command.Fault(fmt.Sprintf("ERR Unknown client type '%s'", command.Quote(name)))
}

// hasType reports whether the client is of a type.
func hasType(cl *session.Client, typ string) bool {
	if cl.Out.SubscriptionCounts() != ([output.ChannelKinds]int{}) {
		return typ == typePubsub
	}
	return typ == typeNormal
}

// clientKill ends connections: the one from an address, or all that match every filter.
func clientKill(c *dispatch.Caller, args [][]byte) any {
	filter, isOldForm := args[2:], len(args) == 3
	if isOldForm {
		filter = [][]byte{[]byte("ADDR"), args[2], []byte("SKIPME"), []byte("NO")}
	}
	var f killFilter
	users := c.Server.Logins.Users()
	if err := f.parse(filter, func(name string) bool { return users.Lookup(name) != nil }); err != nil {
		return err
	}
	killed := f.kill(c.Server, c.Session)
	defer c.Server.Clients.AwaitKilled(c.Session.Client)
	// Each node counts its own IDs, and an address names one connection.
	if staysLocal := f.id != 0 || f.addr != nil && killed > 0; !staysLocal {
		elsewhere, err := killAtOthers(c, args, filter)
		if err != nil {
			return err
		}
		killed += elsewhere
	}
	switch {
	case !isOldForm:
		return killed
	case killed == 0:
		return errNoClient
	}
	return proto.OK
}

// killFilter selects the connections that CLIENT KILL ends.
type killFilter struct {
	id          int64  // 0: any
	typ, user   string // "": any
	addr, local []byte // nil: any
	maxAge      int64  // seconds: younger connections stay; 0: none do
	me          bool   // the client's own connection too
}

func (f *killFilter) parse(args [][]byte, isUser func(name string) bool) (err error) {
	for ; len(args) > 0; args = args[2:] {
		if len(args) < 2 {
			return command.ErrSyntax
		}
		switch value := args[1]; {
		case command.Is(args[0], "ID"):
			if f.id, err = command.ParseInt(value); err != nil || f.id < 1 {
				return errKillID
			}
		case command.Is(args[0], "MAXAGE"):
			if f.maxAge, err = command.ParseInt(value); err != nil {
				return errMaxAgeNumber
			}
			if f.maxAge < 1 {
				return errMaxAgeRange
			}
		case command.Is(args[0], "TYPE"):
			if f.typ, err = clientType(value); err != nil {
				return err
			}
		case command.Is(args[0], "ADDR"):
			f.addr = value
		case command.Is(args[0], "LADDR"):
			f.local = value
		case command.Is(args[0], "USER"):
			if f.user = string(value); !isUser(f.user) {
				return command.Fault(fmt.Sprintf("ERR No such user '%s'", command.Quote(value)))
			}
		case command.Is(args[0], "SKIPME") && (command.Is(value, "YES") || command.Is(value, "NO")):
			f.me = command.Is(value, "NO")
		default:
			return command.ErrSyntax
		}
	}
	return nil
}

// matches reports whether the filter selects a client. now is in Unix ms.
func (f *killFilter) matches(cl *session.Client, now int64) bool {
	return (f.id == 0 || cl.ID == f.id) &&
		(f.maxAge == 0 || cl.Age(now) >= f.maxAge) &&
		(f.typ == "" || hasType(cl, f.typ)) &&
		(f.user == "" || cl.UserName() == f.user) &&
		(f.addr == nil || string(f.addr) == cl.Addr) &&
		(f.local == nil || string(f.local) == cl.LocalAddr)
}

// kill ends the connections of this node that match the filter, and returns how many. The killer's own
// connection ends only after the reply. The killer is nil if it is another node's client.
func (f *killFilter) kill(s *dispatch.Server, killer *session.Session) (n int64) {
	now := s.Now().UnixMilli()
	for _, cl := range s.Clients.All() {
		switch {
		case !f.matches(cl, now):
			continue
		case killer == nil || cl != killer.Client:
			s.Clients.Kill(cl)
		case !f.me:
			continue
		default:
			killer.Closed = true
		}
		n++
	}
	return n
}
