package session

import (
	"fmt"

	"github.com/dynaring/dynaring/resp/output"
)

// Describe returns the client's line of CLIENT LIST. now is in Unix ms, and lastCommand may be
// nil. The last two fields are from Redis 7.2, and only shown if the client has set them with
// CLIENT SETINFO.
func (c *Client) Describe(now int64, lastCommand *string) string {
	p, subs, unread := c.Published(), c.Out.SubscriptionCounts(), c.input.Load()
	cmd := "NULL"
	if lastCommand != nil {
		cmd = *lastCommand
	}
	waiting, pieces := c.Out.Backlog()
	events := "r"
	if waiting > 0 {
		events = "rw"
	}
	read, room := int(unread>>32), int(uint32(unread))
	line := fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d "+
		"qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d events=%s cmd=%s user=%s redir=%d resp=%d",
		c.ID, c.Addr, c.LocalAddr, c.FD(), p.Name, c.Age(now), (now-c.LastActive.Load())/1000, c.flags(p, subs), p.DB,
		subs[output.Channel], subs[output.Pattern], subs[output.ShardChannel], c.Queued.Load()-1,
		read, room, pieces, waiting, read+room+waiting, events, cmd, c.UserName(), c.Cache.Redirect(), p.Protocol)
	if p.Library != [2]string{} {
		line += " lib-name=" + p.Library[0] + " lib-ver=" + p.Library[1]
	}
	return line + "\n"
}

// Age returns the whole seconds since the client connected. now is in Unix ms.
func (c *Client) Age(now int64) int64 { return (now - c.ConnectedAt) / 1000 }

// flags returns a letter for each special state of the client, or N if there is none.
func (c *Client) flags(p Profile, subs [output.ChannelKinds]int) (flags string) {
	t := c.Cache.Mode()
	for _, f := range []struct {
		is     bool
		letter string
	}{
		{p.Monitor, "O"},
		{subs != [output.ChannelKinds]int{}, "P"},
		{c.Queued.Load() > 0, "x"},
		{c.Blocked.Load() != nil, "b"},
		{t != nil, "t"},
		{c.Cache.RedirectBroken(), "R"},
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
