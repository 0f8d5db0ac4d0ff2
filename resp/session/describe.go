package session

import (
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/resp/output"
)

// Describe returns the client's line of CLIENT LIST. now is in Unix ms, and lastCommand may be
// nil. With redis70 the line has the fields of Redis 7.0, and the library only if it is set.
func (c *Client) Describe(now int64, lastCommand *string, redis70 bool) string {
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
	var watch, library string
	if !redis70 {
		watch = fmt.Sprintf(" watch=%d", len(c.watchedKeys()))
	}
	if !redis70 || p.Library != [2]string{} {
		library = " lib-name=" + p.Library[0] + " lib-ver=" + p.Library[1]
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d%s "+
		"qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d events=%s cmd=%s "+
		"user=%s redir=%d resp=%d%s\n",
		c.ID, c.Addr, c.LocalAddr, c.FD(), p.Name, c.Age(now), (now-c.LastActive.Load())/1000, c.flags(p, subs), p.DB,
		subs[output.Channel], subs[output.Pattern], subs[output.ShardChannel], c.Queued.Load()-1, watch,
		read, room, pieces, waiting, read+room+waiting, events, cmd, c.UserName(), c.Cache.Redirect(), p.Protocol, library)
}

// oldGoRedis matches the versions of go-redis that send CLIENT SETINFO, but fail on watch= in
// CLIENT INFO.
var oldGoRedis = regexp.MustCompile(`^9\.[2-5]\.`)

// RefusesNewerFields reports whether the client has named a library that cannot parse CLIENT INFO
// of Redis 7.4.
func (p *Profile) RefusesNewerFields() bool {
	return strings.HasPrefix(p.Library[0], "go-redis") && oldGoRedis.MatchString(p.Library[1])
}

// watchedKeys returns the set of keys that the client watches.
func (c *Client) watchedKeys() map[waitq.Key]bool {
	watched := c.Watched.Load()
	if watched == nil {
		return nil
	}
	keys := map[waitq.Key]bool{}
	for _, w := range *watched {
		keys[waitq.Key{DB: w.DB, Name: string(w.Key)}] = true
	}
	return keys
}

// Census counts what a node's clients subscribe to, watch and wait for.
type Census struct {
	Subscribers, Watchers int // clients
	WatchedKeys           int
	BlockingKeys          int // keys that clients wait for
	BlockingKeysOnNoKey   int // of these, the keys whose deletion would end a wait
}

// TakeCensus visits every client.
func (r *Registry) TakeCensus() (n Census) {
	watched, blocking, onNoKey := map[waitq.Key]bool{}, map[waitq.Key]bool{}, map[waitq.Key]bool{}
	for _, c := range r.All() {
		if c.Out.SubscriptionCounts() != ([output.ChannelKinds]int{}) {
			n.Subscribers++
		}
		if keys := c.watchedKeys(); keys != nil {
			n.Watchers++
			maps.Copy(watched, keys)
		}
		if w := c.Blocked.Load(); w != nil {
			for key := range w.Command.AwaitedKeys() {
				if blocking[key] = true; w.Command.EndsWithKey() {
					onNoKey[key] = true
				}
			}
		}
	}
	n.WatchedKeys, n.BlockingKeys, n.BlockingKeysOnNoKey = len(watched), len(blocking), len(onNoKey)
	return n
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
		{c.Blocked.Load() != nil || c.Paused.Load(), "b"},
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
