package command

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/storage/version"
)

// PagedCopy runs a RENAME, COPY or MOVE of a collection that no request has the memory for.
//
// It fills the destination page by page with ordinary writes. Meanwhile the destination has an expiry
// that has long passed, so no client sees a part of the copy, and what a crash leaves behind is collected
// like any expired key. That expiry is random, and tells this copy from any other. A last, small
// transaction gives the destination its real expiry, and deletes the source.
//
// Every step checks that nobody else has written its key, and fails with [ErrChanged] otherwise. So a
// step that comes twice or late does no harm. The caller drives it:
//
//  1. Run the requests of Reads, and pass their replies to Plan.
//  2. Until Done, run NextPage, pass its reply to Fill, run what that returns, and pass the reply to Filled.
//  3. Run the requests of Commit as one transaction.
type PagedCopy struct {
	command *CrossSlot
	hidden  int64    // the destination's expiry while it is filled
	states  [][]byte // of the source and the destination at first, as [Watch] answers them
	next    []byte   // the position of the next page
	length  int64    // of the destination so far
	// Done says that there are no more pages.
	Done bool
}

// The keys of a command with CopiesKey.
const copySource, copyDestination = 0, 1

// Paged returns the paged run of a command with CopiesKey.
func (a *CrossSlot) Paged() *PagedCopy { return &PagedCopy{command: a, hidden: 1 + rand.Int64N(1<<36)} }

// Slots returns the slots of the keys.
func (p *PagedCopy) Slots() (slots []uint16) {
	for _, k := range p.command.keys {
		slots = append(slots, k.Slot)
	}
	return slots
}

// Reads returns the requests that read the keys with an internal command: first [Watch], then [Summary].
func (p *PagedCopy) Reads(name string) (reads []Request) {
	for key := range p.command.keys {
		reads = append(reads, p.request(name, key))
	}
	return reads
}

// Plan runs the command's handler on the summaries of the keys, and returns its reply. copies is false if
// the command changes nothing.
func (p *PagedCopy) Plan(states, summaries []Reply) (reply Reply, copies bool, err error) {
	for i := range states {
		p.states = append(p.states, states[i].Bytes())
	}
	reply, err = p.command.Run(summaries, p.command.call.Env.Now().UnixMilli())
	return reply, len(p.command.changes) > 0, err
}

// HasPages reports whether the source is a collection.
func (p *PagedCopy) HasPages() bool { return p.edit() != nil }

// Replaces reports whether the destination existed, and is gone with the first page.
func (p *PagedCopy) Replaces() bool { return p.command.txs[copyDestination].Exists() }

func (p *PagedCopy) edit() *version.Edit { return p.command.changes[0].change.Edit }

// NextPage returns the request that reads the next page of the source.
func (p *PagedCopy) NextPage() Request { return p.request(Page, copySource, p.next) }

// Fill returns the request that adds a page to the destination; none if the page is empty.
func (p *PagedCopy) Fill(page *Reply) ([]Request, error) {
	state, next, fields := page.list[0].b, page.list[1].b, page.list[2:]
	if !bytes.Equal(state, p.states[copySource]) {
		return nil, ErrChanged
	}
	if p.next, p.Done = next, len(next) == 0; len(fields) == 0 {
		return nil, nil
	}
	fill := p.fillRequest(p.hidden, "")
	fill.Args = slices.Grow(fill.Args, len(fields))
	for i := range fields {
		fill.Args = append(fill.Args, fields[i].b)
	}
	return []Request{fill}, nil
}

// Filled takes the reply to a request of Fill.
func (p *PagedCopy) Filled(length *Reply) { p.length = length.Int() }

// Commit returns the requests that show the destination, and delete the source if the command does so.
func (p *PagedCopy) Commit() []Request {
	c := &p.command.call
	show := p.fillRequest(p.edit().Expiry, c.eventName(copyDestination))
	if len(p.command.changes) == 1 {
		return []Request{show}
	}
	source := p.command.keys[copySource]
	deletion := Request{source.DB, changeArgs(source.Key, noKind, 0, c.eventName(copySource), 0)}
	return []Request{p.request(Unchanged, copySource, p.states[copySource]), deletion, show}
}

func (p *PagedCopy) fillRequest(expiry int64, event string) Request {
	number := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
	return p.request(Fill, copyDestination, p.states[copyDestination], []byte(event),
		number(int64(p.edit().Kind)), number(p.hidden), number(p.length), number(expiry))
}

func (p *PagedCopy) request(name string, key int, args ...[]byte) Request {
	k := p.command.keys[key]
	return Request{k.DB, append([][]byte{[]byte(name), k.Key}, args...)}
}

// FillArgs are the arguments of a [Fill].
type FillArgs struct {
	State  []byte // of the key before the copy
	Event  string
	Kind   version.Kind
	Hidden int64 // the expiry that hides the copy
	Length int64 // how many fields the earlier pages have stored
	Expiry int64 // of the key from now on
	Fields []version.FieldChange
}

// ParseFillArgs parses what [PagedCopy] has made.
func ParseFillArgs(args [][]byte) (a FillArgs, err error) {
	number := func(arg []byte) int64 {
		n, bad := ParseInt(arg)
		if bad != nil || n < 0 {
			err = ErrSyntax
		}
		return n
	}
	kind, fields := number(args[4]), args[8:]
	a = FillArgs{State: args[2], Event: string(args[3]), Kind: version.Kind(kind), Hidden: number(args[5]), Length: number(args[6]), Expiry: number(args[7])}
	if kind == int64(version.String) || kind > int64(version.LastKind) || len(fields)%3 != 0 {
		return a, ErrSyntax
	}
	for f := range slices.Chunk(fields, 3) {
		field := version.FieldChange{Name: f[0], Value: append([]byte{}, f[1]...)}
		if parseFieldArg(&field, f[2]) != nil || field.Expiry < 0 {
			return a, ErrSyntax
		}
		a.Fields = append(a.Fields, field)
	}
	return a, err
}
