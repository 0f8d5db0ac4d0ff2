package resp

import (
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/resp/proto"
)

// clientList lists this node's connections, the oldest first.
func clientList(b *batch, args [][]byte) any {
	all, err := b.listed(args[2:])
	if err != nil {
		return err
	}
	var text strings.Builder
	for _, c := range all {
		text.WriteString(b.describe(c))
	}
	return proto.Text(text.String())
}

func clientInfo(b *batch, _ [][]byte) any { return proto.Text(b.describe(b.ss.client)) }

// listed returns the connections that the arguments of a CLIENT LIST select.
func (b *batch) listed(args [][]byte) (all []*client, err error) {
	switch {
	case len(args) == 0:
		return b.s.Clients.All(), nil
	case len(args) == 2 && is(args[0], "TYPE"):
		typ, err := clientType(args[1])
		if err != nil {
			return nil, err
		}
		for _, c := range b.s.Clients.All() {
			if c.is(typ) {
				all = append(all, c)
			}
		}
		return all, nil
	case len(args) > 1 && is(args[0], "ID"):
		for _, arg := range args[1:] {
			id, err := parseInt(arg)
			if err != nil {
				return nil, errClientID
			}
			if c := b.s.Clients.Get(id); c != nil {
				all = append(all, c)
			}
		}
		return all, nil
	}
	return nil, errSyntax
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
	case is(name, "NORMAL"):
		return typeNormal, nil
	case is(name, "PUBSUB"):
		return typePubsub, nil
	case is(name, "REPLICA"), is(name, "SLAVE"):
		return typeReplica, nil
	case is(name, "MASTER"):
		return typeMaster, nil
	}
	return "", fault(fmt.Sprintf("ERR Unknown client type '%s'", quoteAll(name)))
}

// is reports whether the client is of a type.
func (c *client) is(typ string) bool {
	if c.subscriptions() != ([channelKinds]int{}) {
		return typ == typePubsub
	}
	return typ == typeNormal
}

// describe returns a client's line of CLIENT LIST. The last two fields are of Redis 7.2,
// and only shown if the client has set them with CLIENT SETINFO.
func (b *batch) describe(c *client) string {
	p, subs, unread := c.Published(), c.subscriptions(), c.Input.Load()
	last := c.LastCommand.Load()
	if c == b.ss.client {
		last = b.Command
	}
	cmd := "NULL"
	if last != nil {
		cmd = last.Name
	}
	waiting, pieces := c.Out.Backlog()
	events := "r"
	if waiting > 0 {
		events = "rw"
	}
	read, room := int(unread>>32), int(uint32(unread))
	line := fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d "+
		"qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d events=%s cmd=%s user=%s redir=%d resp=%d",
		c.ID, c.Addr, c.LocalAddr, c.FD(), p.Name, (b.Now-c.ConnectedAt)/1000, (b.Now-c.LastActive.Load())/1000, c.flags(p, subs), p.DB,
		subs[plainChannel], subs[channelPattern], subs[shardChannel], c.Queued.Load()-1,
		read, room, pieces, waiting, read+room+waiting, events, cmd, defaultUser, c.redirect(), p.Protocol)
	if p.Library != [2]string{} {
		line += " lib-name=" + p.Library[0] + " lib-ver=" + p.Library[1]
	}
	return line + "\n"
}

// flags returns a letter for each special state of the client, or N if there is none.
func (c *client) flags(p profile, subs [channelKinds]int) (flags string) {
	t := c.tracking()
	for _, f := range []struct {
		is     bool
		letter string
	}{
		{p.Monitor, "O"},
		{subs != [channelKinds]int{}, "P"},
		{c.Queued.Load() > 0, "x"},
		{c.Blocked.Load() != nil, "b"},
		{t != nil, "t"},
		{c.brokenRedirect(), "R"},
		{t != nil && t.Broadcast, "B"},
		{c.Socket != nil && c.Socket.LocalAddr().Network() == "unix", "U"},
		{p.NoEvict, "e"},
		{p.NoTouch, "T"},
	} {
		if f.is {
			flags += f.letter
		}
	}
	if flags == "" {
		return "N"
	}
	return flags
}

// clientKill ends connections of this node: the one from an address, or all that match
// every filter.
func clientKill(b *batch, args [][]byte) any {
	if len(args) == 3 {
		if b.kill(&killFilter{addr: args[2], me: true}) == 0 {
			return errNoClient
		}
		return proto.OK
	}
	var f killFilter
	if err := f.parse(args[2:]); err != nil {
		return err
	}
	return b.kill(&f)
}

// killFilter selects the connections that CLIENT KILL ends.
type killFilter struct {
	id          int64  // 0: any
	typ         string // "": any
	addr, local []byte // nil: any
	me          bool   // the client's own connection too
}

func (f *killFilter) parse(args [][]byte) (err error) {
	for ; len(args) > 0; args = args[2:] {
		if len(args) < 2 {
			return errSyntax
		}
		switch value := args[1]; {
		case is(args[0], "ID"):
			if f.id, err = parseInt(value); err != nil || f.id < 1 {
				return errKillID
			}
		case is(args[0], "TYPE"):
			if f.typ, err = clientType(value); err != nil {
				return err
			}
		case is(args[0], "ADDR"):
			f.addr = value
		case is(args[0], "LADDR"):
			f.local = value
		case is(args[0], "USER"):
			if string(value) != defaultUser {
				return fault(fmt.Sprintf("ERR No such user '%s'", quoteAll(value)))
			}
		case is(args[0], "SKIPME") && (is(value, "YES") || is(value, "NO")):
			f.me = is(value, "NO")
		default:
			return errSyntax
		}
	}
	return nil
}

func (f *killFilter) fits(c *client) bool {
	return (f.id == 0 || c.ID == f.id) &&
		(f.typ == "" || c.is(f.typ)) &&
		(f.addr == nil || string(f.addr) == c.Addr) &&
		(f.local == nil || string(f.local) == c.LocalAddr)
}

// kill ends the connections that match the filter, and returns how many. The client's own
// connection ends only after the reply.
func (b *batch) kill(f *killFilter) (n int64) {
	for _, c := range b.s.Clients.All() {
		switch {
		case !f.fits(c):
			continue
		case c != b.ss.client:
			b.s.Clients.Remove(c) // at once, though its goroutine may end later
			c.Kill()
		case !f.me:
			continue
		default:
			b.ss.Closed = true
		}
		n++
	}
	return n
}
