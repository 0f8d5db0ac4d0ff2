package ring

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A history's encoding. u are uvarints in their shortest form, s a uvarint
// length and that many bytes.
//
//	history  [format 1][u events][event]…            in order, none twice
//	event    [id 8B LE][time 8B LE][kind 1B][u length][body]
//	found    [cluster 8B LE][u n][s placement, layout][u partitions][u tokens]
//	         and [1] with Standalone; before 0.15.0, this is part of Extra
//	join     [s name][actor 8B LE][u weight][s zone]
//	         with a site: the kind joinSite, and [s site] at the end
//	ready    [s name][since 8B LE][ranges]
//	leave    [s name][by 8B LE][u min members][u down][actor 8B LE]…
//	remove   the same
//	stay     the same
//	replace  [s name][by 8B LE][s to]
//	         and [bytes 8B LE] unless that is 0; before 0.12.0, this is part of Extra
//	set      [s name][by 8B LE][u weight][s zone]
//	         with Rewind: the kind setRewinding
//	handover [s name][moves]                         see below
//	snapshot see snapshotCodec
//	ranges   [u ranges][u gap, u length-1]…
//
// A range's gap counts from the last one's end. What is left of a body after
// these fields is the event's Extra.
const (
	historyFormat = 1
	// compactedFormat is the same with a Snapshot event. A release that would ignore the event refuses it.
	compactedFormat = 2
)

func formatOf(events []Event) byte {
	if latestSnapshot(events) != nil {
		return compactedFormat
	}
	return historyFormat
}

const eventHeader = 8 + 8 + 1

const standaloneMark = 1

// eventSize returns the size of the first of some encoded events, which are valid.
func eventSize(events []byte) int {
	length, n := binary.Uvarint(events[eventHeader:])
	return eventHeader + n + int(length)
}

func appendHistory(dst []byte, events []Event) []byte {
	return appendEvents(appendHeader(dst, events), events)
}

func appendHeader(dst []byte, events []Event) []byte {
	return binary.AppendUvarint(append(dst, formatOf(events)), uint64(len(events)))
}

func appendEvents(dst []byte, events []Event) []byte {
	for i := range events {
		dst = appendEvent(dst, &events[i])
	}
	return dst
}

func appendEvent(dst []byte, e *Event) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.ID))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.Time))
	switch {
	case e.Kind == Join && e.Site != "":
		dst = append(dst, byte(joinSite))
	case e.Kind == Set && e.Rewind:
		dst = append(dst, byte(setRewinding))
	default:
		dst = append(dst, byte(e.Kind))
	}
	body := append(appendBody(nil, e), e.Extra...)
	return append(binary.AppendUvarint(dst, uint64(len(body))), body...)
}

func appendBody(dst []byte, e *Event) []byte {
	switch e.Kind {
	case Found:
		dst = binary.LittleEndian.AppendUint64(dst, e.Config.Cluster)
		dst = binary.AppendUvarint(dst, uint64(e.Config.N))
		dst = codec.AppendBytes(dst, e.Config.placement())
		dst = binary.AppendUvarint(dst, uint64(e.Config.Partitions))
		dst = binary.AppendUvarint(dst, uint64(e.Config.Tokens))
		if e.Config.Standalone {
			dst = append(dst, standaloneMark)
		}
	case Join:
		dst = codec.AppendBytes(dst, e.Name)
		dst = binary.LittleEndian.AppendUint64(dst, e.Actor)
		dst = binary.AppendUvarint(dst, uint64(e.Weight))
		if dst = codec.AppendBytes(dst, e.Zone); e.Site != "" {
			dst = codec.AppendBytes(dst, e.Site)
		}
	case Ready:
		dst = codec.AppendBytes(dst, e.Name)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(e.Since))
		dst = appendRanges(dst, e.Slots)
	case Leave, Remove, Replace, Set, Stay:
		dst = binary.LittleEndian.AppendUint64(codec.AppendBytes(dst, e.Name), e.By)
		switch e.Kind {
		case Replace:
			if dst = codec.AppendBytes(dst, e.To); e.Bytes > 0 {
				dst = binary.LittleEndian.AppendUint64(dst, e.Bytes)
			}
		case Set:
			dst = codec.AppendBytes(binary.AppendUvarint(dst, uint64(e.Weight)), e.Zone)
		default:
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(e.MinMembers)), uint64(len(e.Down)))
			for _, a := range e.Down {
				dst = binary.LittleEndian.AppendUint64(dst, a)
			}
		}
	case Handover:
		dst = appendMoves(codec.AppendBytes(dst, e.Name), e.Moves)
	default:
		if e.Kind.isAboutSites() {
			dst = appendSiteEvent(dst, e)
		}
	}
	return dst
}

func appendRanges(dst []byte, ranges []Range) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ranges)))
	next := 0
	for _, r := range ranges {
		dst = binary.AppendUvarint(dst, uint64(int(r.Lo)-next))
		dst = binary.AppendUvarint(dst, uint64(r.Hi-r.Lo))
		next = int(r.Hi) + 1
	}
	return dst
}

// placement returns the placement as it is encoded: "equal" for LayoutClockwise, and otherwise
// with the layout, as in "equal/1". A program that does not know the layout then reads an
// unknown placement and refuses the ring, rather than computing a different one.
func (c *Config) placement() string {
	if c.Layout == LayoutClockwise {
		return c.Placement
	}
	return fmt.Sprintf("%s/%d", c.Placement, c.Layout)
}

// splitPlacement splits a written placement into Placement and Layout.
func (c *Config) splitPlacement() {
	name, number, _ := strings.Cut(c.Placement, "/")
	if n, err := strconv.Atoi(number); err == nil && n > 0 && strconv.Itoa(n) == number {
		c.Placement, c.Layout = name, n
	}
}

// DecodeHistory reads what [History.Encoded] gave. It accepts nothing else, so
// that equal histories have equal bytes; its errors wrap [ErrBadHistory] or
// [ErrForeignCluster]. Empty input is the empty history.
func DecodeHistory(b []byte) (*History, error) {
	if len(b) == 0 {
		return nil, nil
	}
	if len(b) > MaxHistoryBytes {
		return nil, fmt.Errorf("%w: longer than %d bytes", ErrBadHistory, MaxHistoryBytes)
	}
	d := decoder{codec.Read(b)}
	if format := d.Byte(); format != historyFormat && format != compactedFormat {
		return nil, fmt.Errorf("%w: format %d is not known, this program reads up to %d", ErrBadHistory, format, compactedFormat)
	}
	n := d.uvarint(MaxEvents)
	if n == 0 || n > len(b)/eventHeader {
		return nil, fmt.Errorf("%w: %d events in %d bytes", ErrBadHistory, n, len(b))
	}
	events := make([]Event, 0, n)
	for range n {
		e := d.event()
		if d.Bad {
			return nil, fmt.Errorf("%w: damaged", ErrBadHistory)
		}
		if err := e.Validate(); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrBadHistory, err)
		}
		if k := len(events); k > 0 && compareEvents(&events[k-1], &e) >= 0 {
			return nil, fmt.Errorf("%w: events out of order", ErrBadHistory)
		}
		events = append(events, e)
	}
	if len(d.Rest) > 0 {
		return nil, fmt.Errorf("%w: %d bytes too many", ErrBadHistory, len(d.Rest))
	}
	if b[0] != formatOf(events) || len(withoutCovered(events)) != n {
		return nil, fmt.Errorf("%w: its format or its events contradict its snapshot", ErrBadHistory)
	}
	return buildHistory(events, nil)
}

// decoder reads a history.
type decoder struct{ codec.Reader }

// uvarint reads a number of at most limit, in its shortest form.
func (d *decoder) uvarint(limit int) int {
	before := d.Rest
	n := d.UpTo(limit)
	if w := len(before) - len(d.Rest); w > 1 {
		d.Check(before[w-1] != 0)
	}
	return n
}

func (d *decoder) string(limit int) string { return string(d.Take(d.uvarint(limit))) }

func (d *decoder) event() (e Event) {
	e.ID = EventID(d.Uint64())
	e.Time = hlc.Timestamp(d.Uint64())
	e.Kind = Kind(d.Byte())
	body := decoder{codec.Read(d.Take(d.uvarint(MaxHistoryBytes)))}
	switch e.Kind {
	case Found:
		e.Config = &Config{
			Cluster:    body.Uint64(),
			N:          body.uvarint(Slots),
			Placement:  body.string(MaxName),
			Partitions: body.uvarint(Slots),
			Tokens:     body.uvarint(Slots),
		}
		e.Config.splitPlacement()
		if len(body.Rest) > 0 && body.Rest[0] == standaloneMark {
			e.Config.Standalone, body.Rest = true, body.Rest[1:]
		}
	case Join, joinSite:
		e.Name = body.string(MaxName)
		e.Actor = body.Uint64()
		e.Weight = body.uvarint(MaxWeight)
		if e.Zone = body.string(MaxZone); e.Kind == joinSite {
			e.Kind, e.Site = Join, body.string(MaxName)
			body.Check(e.Site != "")
		}
	case Ready:
		e.Name = body.string(MaxName)
		e.Since = EventID(body.Uint64())
		e.Slots = body.ranges()
	case Leave, Remove, Replace, Set, Stay, setRewinding:
		e.Name, e.By = body.string(MaxName), body.Uint64()
		switch e.Kind {
		case Replace:
			if e.To = body.string(MaxName); len(body.Rest) >= 8 && binary.LittleEndian.Uint64(body.Rest) > 0 {
				e.Bytes = body.Uint64()
			}
		case Set, setRewinding:
			e.Kind, e.Rewind = Set, e.Kind == setRewinding
			e.Weight, e.Zone = body.uvarint(MaxWeight), body.string(MaxZone)
		default:
			e.MinMembers = body.uvarint(maxMembers)
			for n := body.uvarint(maxMembers); n > 0 && !body.Bad; n-- {
				e.Down = append(e.Down, body.Uint64())
			}
		}
	case Handover:
		e.Name, e.Moves = body.string(MaxName), body.moves()
	default:
		if e.Kind.isAboutSites() {
			body.siteEvent(&e)
		}
	}
	if len(body.Rest) > 0 {
		e.Extra = slices.Clone(body.Rest)
	}
	d.Check(!body.Bad)
	return e
}

func (d *decoder) ranges() []Range {
	n := d.uvarint(Slots)
	if n == 0 || n > len(d.Rest) {
		d.Check(n == 0)
		return nil
	}
	out := make([]Range, 0, n)
	next := 0
	for range n {
		lo := next + d.uvarint(Slots)
		hi := lo + d.uvarint(Slots)
		if d.Bad || hi >= Slots {
			d.Check(false)
			return nil
		}
		out = append(out, Range{uint16(lo), uint16(hi)})
		next = hi + 1
	}
	return out
}

// A handover has many moves, but few different owners and replaced groups. Each of these is
// written once, in the order in which the moves mention them, and the moves use their
// numbers.
//
//	moves   [u owners][owner 8B LE]…[u groups][id 8B LE]…[u moves][move]…
//	move    [ranges][u owners][u number]…[u waits][u replaces][u number]…
func appendMoves(dst []byte, moves []Move) []byte {
	var owners, groups []uint64
	var body []byte
	number := func(table *[]uint64, id uint64) {
		i := slices.Index(*table, id)
		if i < 0 {
			i = len(*table)
			*table = append(*table, id)
		}
		body = binary.AppendUvarint(body, uint64(i))
	}
	for i := range moves {
		m := &moves[i]
		body = binary.AppendUvarint(appendRanges(body, m.Slots), uint64(len(m.Owners)))
		for _, o := range m.Owners {
			number(&owners, o)
		}
		body = binary.AppendUvarint(body, uint64(m.Waits))
		body = binary.AppendUvarint(body, uint64(len(m.Replaces)))
		for _, id := range m.Replaces {
			number(&groups, uint64(id))
		}
	}
	for _, table := range [...][]uint64{owners, groups} {
		dst = binary.AppendUvarint(dst, uint64(len(table)))
		for _, id := range table {
			dst = binary.LittleEndian.AppendUint64(dst, id)
		}
	}
	return append(binary.AppendUvarint(dst, uint64(len(moves))), body...)
}

// idTable is one of these tables while it is read. Each entry has to be mentioned, and first
// mentions have to be in order. Otherwise equal moves could have different bytes.
type idTable struct {
	ids  []uint64
	used int
}

func (d *decoder) table() (t idTable) {
	n := d.uvarint(MaxMoves * MaxN)
	if n > len(d.Rest)/8 {
		d.Check(false)
		return t
	}
	for range n {
		id := d.Uint64()
		d.Check(!slices.Contains(t.ids, id))
		t.ids = append(t.ids, id)
	}
	return t
}

func (d *decoder) number(t *idTable) uint64 {
	i := d.uvarint(len(t.ids))
	if d.Bad || i > t.used || i == len(t.ids) {
		d.Check(false)
		return 0
	}
	t.used = max(t.used, i+1)
	return t.ids[i]
}

func (d *decoder) moves() (out []Move) {
	owners, groups := d.table(), d.table()
	for n := d.uvarint(MaxMoves); n > 0 && !d.Bad; n-- {
		m := Move{Slots: d.ranges()}
		for k := d.uvarint(MaxN); k > 0 && !d.Bad; k-- {
			m.Owners = append(m.Owners, d.number(&owners))
		}
		m.Waits = uint16(d.uvarint(1<<MaxN - 1))
		for k := d.uvarint(maxReplaces); k > 0 && !d.Bad; k-- {
			m.Replaces = append(m.Replaces, EventID(d.number(&groups)))
		}
		out = append(out, m)
	}
	d.Check(owners.used == len(owners.ids) && groups.used == len(groups.ids))
	return out
}
