package command

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/stream"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is XREAD and XREADGROUP.

const (
	errUnbalanced  = Fault("ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.")
	errGroupOption = Fault("ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
	errNoAckOption = Fault("ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
	errLacksGroup  = Fault("ERR Missing GROUP option for XREADGROUP")
	errDollar      = Fault("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
	errGreater     = Fault("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
	errTwice       = Fault("ERR XREADGROUP can read a stream only once here: name each key once")
	errMillis      = Fault("ERR timeout is not an integer or out of range")
)

// XReadArgs is the words of XREAD or XREADGROUP.
type XReadArgs struct {
	Group, Consumer []byte // nil: XREAD
	Count           int64  // 0: all
	timeoutAt       int    // where the timeout is among the words; 0: the client does not wait
	NoAck           bool
	Keys, IDs       [][]byte
	keysAt          int // where the first key is
}

func ParseXReadArgs(args [][]byte) (r XReadArgs, err error) {
	ofGroup := Is(args[0], "XREADGROUP")
	for i := 1; i < len(args); i++ {
		more := len(args) - 1 - i
		switch word := args[i]; {
		case more > 0 && Is(word, "BLOCK"):
			i++
			r.timeoutAt = i
		case more > 0 && Is(word, "COUNT"):
			i++
			if r.Count, err = ParseInt(args[i]); err != nil {
				return r, err
			}
			r.Count = max(r.Count, 0)
		case more > 0 && Is(word, "STREAMS"):
			if more%2 != 0 {
				return r, errUnbalanced
			}
			r.keysAt = i + 1
			r.Keys, r.IDs = args[i+1:i+1+more/2], args[i+1+more/2:]
			i = len(args)
		case more > 1 && Is(word, "GROUP"):
			if !ofGroup {
				return r, errGroupOption
			}
			r.Group, r.Consumer = args[i+1], args[i+2]
			i += 2
		case Is(word, "NOACK"):
			if !ofGroup {
				return r, errNoAckOption
			}
			r.NoAck = true
		default:
			return r, ErrSyntax
		}
	}
	switch {
	case r.Keys == nil:
		return r, ErrSyntax
	case ofGroup && r.Group == nil:
		return r, errLacksGroup
	}
	return r, nil
}

func parseXRead(c *Call) error {
	_, err := ParseXReadArgs(c.Args)
	return err
}

// cString returns what Redis shows of a name in an error: C's strings end with a zero.
func cString(name []byte) []byte {
	name, _, _ = bytes.Cut(name, []byte{0})
	return name
}

func (r *reader) noGroup(key []byte) Fault {
	return Fault(fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option", cString(key), cString(r.Group)))
}

// xReadProjection is what XREAD or XREADGROUP looks at in one of its keys.
func xReadProjection(c *Call) version.Projection {
	r := newReader(c)
	return dryRun(func(s streamView) {
		if r.Group != nil {
			s.group(r.Group) // also if the id is wrong
		}
		for i, key := range r.Keys {
			if bytes.Equal(key, c.Key.Key) {
				_, _, _ = r.readStream(s, r.IDs[i], c)
			}
		}
	})
}

// readStream returns the entries that the client gets of a stream, and what changes. No list: the client gets nothing of it.
func (r *reader) readStream(s streamView, id []byte, c *Call) (list []Reply, changes []version.FieldChange, err error) {
	switch {
	case r.Group != nil && string(id) == ">":
		list, changes = r.readNew(s, c.Now)
		return list, changes, nil
	case string(id) == "$" && r.Group == nil:
		return nil, nil, nil // there is nothing behind the last entry
	case string(id) == "$":
		return nil, nil, errDollar
	case string(id) == ">":
		return nil, nil, errGreater
	}
	after, err := ParseID(id)
	if err != nil {
		return nil, nil, err
	}
	from, ok := after.Next()
	if r.Group != nil && !ok { // Redis takes the highest id for >
		list, changes = r.readNew(s, c.Now)
		return list, changes, nil
	}
	if r.Group != nil {
		list, changes = r.readPending(s, from, c.Now)
		return list, changes, nil
	}
	if !ok {
		return nil, nil, nil
	}
	count := r.Count
	if count == 0 {
		count = -1
	}
	return s.rangeReplies(interval{from, stream.Last}, false, count), nil, nil
}

// xRead answers all keys that have something for the client, each with its entries.
func xRead(s *MultiKey, c *Call) (Reply, error) {
	r := newReader(c)
	var found []Reply
	changes := make([][]version.FieldChange, len(r.Keys))
	for n, key := range r.Keys {
		tx := s.Key(n)
		v := streamOf(tx)
		if err := s.Err(); err != nil {
			return Reply{}, err
		}
		if r.Group != nil && v.group(r.Group) == nil {
			return Reply{}, r.noGroup(key)
		}
		if r.Group != nil && s.Repeats(n) { // see ReadsTwice
			return Reply{}, errTwice
		}
		list, made, err := r.readStream(v, r.IDs[n], c)
		if err != nil {
			return Reply{}, err
		}
		if changes[n] = made; list != nil {
			found = append(found, Bulk(key), Array(list...))
		}
	}
	for n := range changes {
		if len(changes[n]) > 0 {
			s.Key(n).Edit(version.Edit{Kind: version.Stream, Changes: changes[n]})
		}
	}
	if len(found) == 0 {
		return NullArray(), nil
	}
	return Keyed(found...), nil
}

// group returns the versions of a group's field; nil: there is no such group.
func (s streamView) group(name []byte) version.Shown {
	if s.Len() == 0 {
		return nil
	}
	return s.Look(stream.GroupKey(name))
}

// extent returns how far the stream reaches.
func (s streamView) extent() (x stream.Extent, last entry) {
	x.State, last = s.state()
	if x.Len = s.NumEntries(); x.Len > 0 {
		x.First = s.edgeEntry(false).id
	}
	return x, last
}

// groupMark returns what a group knows that has all entries up to an id.
func (s streamView) groupMark(id stream.ID, last entry) stream.Mark {
	m := stream.Mark{ID: id, Known: s.Taken()}
	if last.Shown != nil {
		m.Top = last.Shown[0].Dot
	}
	return m
}

// readNew is for the entries that the group has not read.
func (r *reader) readNew(s streamView, now int64) (list []Reply, changes []version.FieldChange) {
	known := s.group(r.Group)
	if known == nil || s.NumEntries() == 0 {
		return nil, nil
	}
	g := stream.DecodeGroup(known)
	from, ok := g.Begin(s.Taken(), s.runs()).Next()
	if !ok {
		return nil, nil
	}
	top, x, last, full, late := g.Last(), stream.Extent{}, entry{}, false, false
	var reached stream.ID
	var given []version.Dot
	s.eachEntry(from, stream.Last, false, func(e entry) bool {
		switch {
		case full && e.id.Compare(top) > 0:
			return false
		case g.Has(e.id, e.Shown[0].Dot):
			return true
		case full:
			late = true // and left for the next time
			return false
		}
		if list == nil {
			x, last = s.extent()
		}
		if e.id.Compare(top) > 0 {
			g.Read, top = x.ReadOn(g.Read, e.id), e.id
		}
		if list = append(list, e.reply()); !r.NoAck {
			key, p := stream.PendingKey(r.Group, e.id), stream.Pending{Consumer: r.Consumer, Time: now, Count: 1}
			s.Look(key)
			changes = append(changes, version.FieldChange{Name: key, Value: p.Value()})
		}
		given = append(given, e.Shown[0].Dot)
		reached, full = e.id, int64(len(list)) == r.Count
		return true
	})
	if list == nil {
		return nil, nil
	}
	if !late {
		reached = top
	}
	mark := s.groupMark(reached, last)
	for _, by := range given {
		if !mark.Known.Contains(by) { // something before it is missing here
			mark.Known = mark.Known.With(by, 0)
		}
	}
	g.Advance(mark)
	return list, append(changes, s.touchConsumer(r.Group, r.Consumer, now), version.FieldChange{Name: stream.GroupKey(r.Group), Value: g.Value()})
}

// touchConsumer returns the change that says that a consumer was there. If it is new, it is created.
func (s streamView) touchConsumer(group, consumer []byte, now int64) version.FieldChange {
	key := stream.ConsumerKey(group, consumer)
	s.Look(key)
	return version.FieldChange{Name: key, Value: stream.Seen(now)}
}

// eachPending calls fn with the entries from one id to another that consumers of a group have not acknowledged, until it returns false.
func (s streamView) eachPending(group []byte, i interval, fn func(id stream.ID, p stream.Pending) bool) {
	if i.from.Compare(i.to) > 0 {
		return
	}
	from, to := stream.PendingOf(group, i.from, i.to)
	s.Walk(from, to, false, func(name []byte, v version.Shown) bool {
		return fn(stream.IDOf(name), stream.DecodePending(v.Value()))
	})
}

// eachPendingOf is pending for one consumer.
func (s streamView) eachPendingOf(group, consumer []byte, i interval, fn func(id stream.ID, p stream.Pending) bool) {
	if i.from.Compare(i.to) > 0 {
		return
	}
	from, to := stream.PendingOf(group, i.from, i.to)
	s.WalkKey(stream.ByConsumer(group), consumer, from, to, func(name []byte, v version.Shown) bool {
		return fn(stream.IDOf(name), stream.DecodePending(v.Value()))
	})
}

// readPending is for what a consumer has got before, and not acknowledged.
func (r *reader) readPending(s streamView, from stream.ID, now int64) (list []Reply, changes []version.FieldChange) {
	if s.group(r.Group) == nil {
		return nil, nil
	}
	list = []Reply{}
	changes = append(changes, s.touchConsumer(r.Group, r.Consumer, now))
	s.eachPendingOf(r.Group, r.Consumer, interval{from, stream.Last}, func(id stream.ID, p stream.Pending) bool {
		if e := s.entryByID(id); e.Shown == nil { // it was removed
			list = append(list, Array(Bulk(id.Text()), NullArray()))
		} else {
			p.Time, p.Count = now, p.Count+1
			changes = append(changes, version.FieldChange{Name: stream.PendingKey(r.Group, id), Value: p.Value()})
			list = append(list, e.reply())
		}
		return int64(len(list)) != r.Count
	})
	return list, changes
}

// StreamsOf returns what XREAD answers of some keys, by turns with these: whichever node has encoded it.
func (r *Reply) StreamsOf() (all []Reply) {
	if r.kind == keyed || len(r.list) == 0 || r.list[0].list == nil {
		return r.list
	}
	for i := range r.list {
		all = append(all, r.list[i].list...)
	}
	return all
}

// SplitXRead returns the commands that read the keys of an XREAD or XREADGROUP one by one.
func SplitXRead(words Request) (all []Request) {
	r, err := ParseXReadArgs(words.Args)
	if err != nil {
		return nil
	}
	for i := range r.Keys {
		all = append(all, Request{words.DB, r.oneKeyArgs(words.Args, i)})
	}
	return all
}

// XReadGroupChecks returns commands that change nothing, and fail as an XREADGROUP would. Of other commands it returns none.
func XReadGroupChecks(words Request) (all []Request) {
	if !Is(words.Args[0], "XREADGROUP") {
		return nil
	}
	r, _ := ParseXReadArgs(words.Args)
	for i := range r.Keys {
		all = append(all, Request{words.DB, [][]byte{[]byte(MayRead), r.Keys[i], r.Group, r.IDs[i]}})
	}
	return all
}

func mayReadProjection(c *Call) version.Projection {
	return dryRun(func(s streamView) { s.group(c.Args[2]) })
}

// mayRead is one of XReadGroupChecks: its words are a key, a group and an id.
func mayRead(tx *Tx, c *Call) Reply {
	r, s, id := reader{XReadArgs{Group: c.Args[2]}}, streamOf(tx), c.Args[3]
	switch _, err := ParseID(id); {
	case tx.err != nil:
	case s.group(r.Group) == nil:
		tx.Fail(r.noGroup(c.Args[1]))
	case string(id) == "$":
		tx.Fail(errDollar)
	case string(id) != ">" && err != nil:
		tx.Fail(err)
	}
	return Reply{}
}

// ReadsTwice reports whether a command is an XREADGROUP that names a key twice. Then it has to read its keys one by one: the second
// time, what it has got the first time is not new any more.
func ReadsTwice(args [][]byte) bool {
	if !Is(args[0], "XREADGROUP") {
		return false
	}
	r, _ := ParseXReadArgs(args)
	if len(r.Keys) < 2 {
		return false
	}
	named := map[string]bool{}
	for _, key := range r.Keys {
		named[string(key)] = true
	}
	return len(named) < len(r.Keys)
}

func (r *XReadArgs) oneKeyArgs(args [][]byte, i int) [][]byte {
	words := append(slices.Clone(args[:r.keysAt]), r.Keys[i], r.IDs[i])
	words[0] = AppendLower(nil, args[0])
	return words
}

// reader runs XREAD or XREADGROUP on one stream at a time.
type reader struct{ XReadArgs }

func newReader(c *Call) reader {
	args, _ := ParseXReadArgs(c.Args) // Parse has accepted them
	return reader{args}
}

// newConsumerEvent is for XREADGROUP, which causes a keyspace event only if it names a new consumer.
func newConsumerEvent(c *Call, key int) string {
	if streamOf(c.Tx(key)).Look(stream.ConsumerKey(c.Args[2], c.Args[3])) == nil {
		return "xgroup-createconsumer"
	}
	return ""
}
