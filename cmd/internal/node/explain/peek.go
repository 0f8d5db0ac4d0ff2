package explain

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

const (
	// peekTimeout bounds each of DPEEK's two waits. A replica may have to read a long string from
	// its disk.
	peekTimeout = 3 * time.Second

	typeNone = "none" // what TYPE answers for a key that does not exist
)

const (
	errNoVersion = command.Fault("ERR no replica holds this version any more")
	errNoNode    = command.Fault("ERR this node is not in the key's preference list")
)

// Peek returns a key's preference list, how its copies compare, its versions, and a page of its
// value from one node.
func (e *Explainer) Peek(ctx context.Context, q admin.Peek) (any, error) {
	from, err := parseCursor(q.Cursor)
	if err != nil {
		return nil, err
	}
	v := e.mesh.View()
	if v.Ring == nil {
		return nil, ring.ErrLoading
	}
	c := compareCopies(e.askReplicas(ctx, v, wire.Query{Key: q.Key}, true, peekTimeout))
	now := e.now().UnixMilli()
	request := pageRequest{Key: q.Key, Cursor: from}
	source, err := e.chooseSource(c, q, &request, now)
	if err != nil {
		return nil, err
	}
	preference, replicas := v.Ring.Lookup(q.Key.Slot), []any{}
	for i := range c.copies {
		n := &c.copies[i]
		member, _ := v.Ring.Member(n.name)
		replicas = append(replicas, proto.Map{
			"name", n.name, "zone", member.Zone, "role", preference.Role(n.name).String(), "state", e.mesh.State(v, n.name),
			"copy", c.stateOfCopy(n), "bytes", n.Size, "versions", e.formatDots(versionsOf(n.own)),
			"hints", n.Hints, "hints-for", n.HintsFor, "hinted-versions", e.formatDots(hintedVersions(n.own, n.held)),
		})
	}
	kind, ttl := typeNone, int64(-2) // as TYPE and PTTL
	if s, alive := c.merged.Winner(now); alive {
		if kind, ttl = s.Version.Kind().String(), -1; c.merged.KeyEnd() != version.Forever {
			ttl = c.merged.KeyEnd() - now
		}
	}
	return proto.Map{
		"slot", int(q.Key.Slot), "type", kind, "pttl", ttl, "replicas", replicas,
		"versions", e.describeVersions(c, now), "increments", e.describeIncrements(c.merged),
		"page", e.fetchPage(ctx, source, request),
	}, nil
}

// chooseSource returns the node whose value is shown, or "" if none can show it. If a version of
// a string is wanted, it sets the request's dot.
func (e *Explainer) chooseSource(c comparison, q admin.Peek, request *pageRequest, now int64) (string, error) {
	winner, alive := c.merged.Winner(now)
	wanted := winner.Version
	if q.Version != "" {
		all := c.versions()
		at := slices.IndexFunc(all, func(v version.Version) bool { return e.formatDot(v.Dot) == q.Version })
		if at < 0 {
			return "", errNoVersion
		}
		wanted, alive = &all[at], true
	}
	if alive && wanted.Kind() == version.String && (q.Node == "" || q.Version != "") {
		request.Dot = wanted.Dot
	}
	if q.Node != "" {
		if !slices.ContainsFunc(c.copies, func(n nodeCopy) bool { return n.name == q.Node }) {
			return "", errNoNode
		}
		return q.Node, nil
	}
	if alive {
		if sources := c.sources(wanted.Dot, e.mesh.Self); len(sources) > 0 {
			return sources[0].name, nil
		}
	}
	return "", nil
}

// fetchPage returns a page of a node's copy as a reply, or nil if the node does not give one.
func (e *Explainer) fetchPage(ctx context.Context, node string, q pageRequest) any {
	var p page
	var err error
	if node == e.mesh.Self {
		p, err = e.localPage(q)
	} else {
		question, _ := json.Marshal(q) // numbers and bytes always encode
		err = json.Unmarshal(e.mesh.Ask(ctx, []string{node}, peer.KindPeek, question, peekTimeout)[node], &p)
	}
	if err != nil {
		return nil
	}
	elements := []any{}
	for _, el := range p.Elements {
		all := []any{}
		for _, s := range el.Strings {
			all = append(all, proto.Map{"value", string(s.Bytes), "length", s.Length})
		}
		elements = append(elements, proto.Map{"label", el.Label, "strings", all, "omitted", el.Omitted, "pttl", el.TTL})
	}
	return proto.Map{
		"node", node, "in-hint", p.InHint, "type", p.Type, "length", p.Length, "from", p.From,
		"value", string(p.Bytes), "elements", elements, "next", p.Next,
	}
}

// describeVersions formats every version that some node holds. A length of -1 means that the
// version has no value of its own, or that no node has sent it.
func (e *Explainer) describeVersions(c comparison, now int64) []any {
	all, winner := []any{}, c.winner(now)
	for _, v := range c.versions() {
		value, known := c.preview(v.Dot)
		if !known {
			value.Length = -1
		}
		kind := v.Kind().String()
		switch {
		case v.LacksValue() && v.Expiry != version.LongAgo: // a string of which only the expiry has arrived
		case v.Flags == version.Tombstone:
			kind = "deleted"
		case v.Dead(now):
			kind = "expired"
		}
		var clock []string
		for _, pair := range v.Clock() {
			clock = append(clock, e.formatPair(pair))
		}
		slices.Sort(clock)
		all = append(all, proto.Map{
			"dot", e.formatDot(v.Dot), "state", c.stateOfVersion(v.Dot, winner), "type", kind, "clock", clock,
			"time", v.Time.Millis(), "value", string(value.Bytes), "length", value.Length, "incremented", v.Dot == winner && c.hasIncrementsAfter(&v),
		})
	}
	return all
}

// describeIncrements formats the contributions to a counter.
func (e *Explainer) describeIncrements(cell *version.Cell) []any {
	all := []any{}
	if cell != nil {
		for _, c := range cell.Contributions {
			all = append(all, proto.Map{"node", e.ActorName(c.Actor), "count", int64(c.Count - c.From), "sum", c.Sum})
		}
	}
	return all
}

// formatDot prints a dot as "n1:7".
func (e *Explainer) formatDot(d vclock.Dot) string {
	return e.ActorName(d.Actor) + ":" + strconv.FormatUint(d.Counter, 10)
}

func (e *Explainer) formatDots(versions []version.Version) (dots []string) {
	for i := range versions {
		dots = append(dots, e.formatDot(versions[i].Dot))
	}
	return dots
}

// formatPair prints one actor's entry in a vector clock as "n1:7". If the writer has missed some
// of that actor's writes, it prints those that it has seen: "n1:1-3,7". The highest counter alone
// would make siblings look as if one had seen the other.
func (e *Explainer) formatPair(p vclock.Pair) string {
	const mostRanges = 4
	if len(p.Extra) == 0 {
		return e.formatDot(vclock.Dot{Actor: p.Actor, Counter: p.Base})
	}
	ranges := p.Extra
	if p.Base > 0 {
		ranges = slices.Concat([]vclock.Range{{Lo: 1, Hi: p.Base}}, ranges)
	}
	var parts []string
	if len(ranges) > mostRanges {
		parts, ranges = append(parts, "..."), ranges[len(ranges)-mostRanges:]
	}
	for _, r := range ranges {
		part := strconv.FormatUint(r.Lo, 10)
		if r.Hi > r.Lo {
			part += "-" + strconv.FormatUint(r.Hi, 10)
		}
		parts = append(parts, part)
	}
	if len(parts) == 1 && ranges[0].Lo == ranges[0].Hi {
		parts[0] += " only"
	}
	return e.ActorName(p.Actor) + ":" + strings.Join(parts, ",")
}
