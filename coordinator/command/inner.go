package command

import (
	"bytes"
	"math/rand/v2"
	"strconv"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/place"
	"github.com/dynaring/dynaring/storage/version"
)

// What nodes ask of each other for parts of commands. Clients cannot send it.
const (
	Fetch   = "dynaring.fetch"
	Become  = "dynaring.become"
	Drop    = "dynaring.drop"
	Wipe    = "dynaring.wipe"
	PFRaise = "dynaring.pfraise"

	// Of LMOVE.
	End   = "dynaring.end"
	Put   = "dynaring.put"
	Pluck = "dynaring.pluck"

	// Of clients that wait.
	Next     = "dynaring.next"
	GiveBack = "dynaring.giveback"
	LastID   = "dynaring.lastid"
	TrimSome = "dynaring.trimsome"

	// Of transactions.
	MayRead   = "dynaring.mayread"
	Watch     = "dynaring.watch"
	Unchanged = "dynaring.unchanged"
	Part      = "dynaring.part"
	Renew     = "dynaring.renew"
)

// fetch answers null, or what GET shows, when it expires (Unix ms; 0: never), and the context of
// all that was seen. Of a collection it answers the whole cell, in place of the value, and one
// word more.
func fetch(tx *Tx, c *Call) Reply {
	k, ok := tx.Kind()
	if !ok {
		return Reply{}
	}
	seen := tx.cell.Context()
	if k != version.String {
		all := Bulk(tx.cell.Whole().Bytes())
		return Array(all, Int(tx.Expiry()), token(&seen, c), Int(1))
	}
	return Array(Bulk(tx.shown.Value), Int(tx.Expiry()), token(&seen, c))
}

// PartWords returns the command that stores what a transaction has written to a key. It may be carried out again.
func PartWords(kc *wire.KeyedCell) Words {
	return Words{kc.Key.DB, [][]byte{[]byte(Part), kc.Key.Key, kc.Cell.Bytes()}}
}

func storePart(tx *Tx, c *Call) Reply {
	made, err := version.DecodeCell(bytes.Clone(c.Args[2]))
	if err != nil {
		return tx.Fail(err)
	}
	tx.change(replica.Change{Kind: replica.Merge, Cell: made})
	return OK()
}

// RenewWords returns the command that gives a later time to what a transaction has written to a key.
func RenewWords(kc *wire.KeyedCell, at version.Timestamp) Words {
	return Words{kc.Key.DB, [][]byte{[]byte(Renew), kc.Key.Key, kc.Cell.Bytes(), strconv.AppendInt(nil, int64(at), 10)}}
}

func renew(tx *Tx, c *Call) Reply {
	made, err := version.DecodeCell(bytes.Clone(c.Args[2]))
	at, bad := ParseInt(c.Args[3])
	if err != nil || bad != nil {
		return tx.Fail(ErrSyntax)
	}
	if len(made.Versions) == 0 {
		return OK()
	}
	if change, ok := Renewal(tx.cell, made.Versions[0].Dot); ok {
		change.Time = version.Timestamp(at)
		tx.change(change)
		tx.wrote = false // subscribers have heard of it
	}
	return OK()
}

// Renewal returns the change that replaces a value, or a deletion, by itself. ok is false if it was replaced meanwhile.
func Renewal(cell *version.Cell, dot version.Dot) (c replica.Change, ok bool) {
	for i := 0; cell != nil && i < len(cell.Versions); i++ {
		if v := &cell.Versions[i]; v.Dot == dot && v.Kind() == version.String {
			c = replica.Change{Kind: replica.Put, Value: v.Value, Expiry: v.Expiry, Context: &version.Context{Past: v.Clock(), Totals: v.Seen}}
			if v.Flags&version.Tombstone != 0 {
				c.Kind = replica.Delete
			}
			return c, true
		}
	}
	return c, false
}

func parseSeen(c *Call) error {
	seen, err := version.ParseContext(string(c.Args[2]), boundTo(c.Key))
	c.seen = &seen
	return err
}

// DropWords returns the command that deletes what was seen of a key: the cell is a collection's.
func DropWords(key, seen []byte, cell *version.Cell) [][]byte {
	words := [][]byte{[]byte(Drop), key, seen}
	if numbers := cell.Numbers(); numbers != nil {
		words = append(words, numbers.Bytes())
	}
	return words
}

// drop deletes what a context has seen, unless there is a value that the context has not
// seen. Such a value may also be on its way here. So the delete is older than it: else a plain read would not
// show that value any more. Increments and elements of collections that the context has not seen survive a
// delete anyway.
func drop(tx *Tx, c *Call) Reply {
	var here []version.Version // there may be none: owners that answer now may lack what was seen
	if tx.cell != nil {
		here = tx.cell.Versions
	}
	for i := range here {
		if v := &here[i]; v.Kind() == version.String && !v.Dead(tx.Now) && !c.seen.Past.Contains(v.Dot) {
			return OK()
		}
	}
	deletion := replica.Change{Kind: replica.Delete, Context: c.seen, Time: c.seen.Past.Latest() + 1}
	if len(c.Args) > 3 && len(c.Args[3]) > 0 {
		var err error
		if deletion.Numbers, err = version.DecodeCell(bytes.Clone(c.Args[3])); err != nil {
			return tx.Fail(err)
		}
	}
	tx.change(deletion)
	return OK()
}

// Seen returns what a client had seen of the key that a command replaces or deletes; nil: it does not say.
func (c *Call) Seen() *version.Context { return c.seen }

// wipe deletes what a context has seen, and all that is there. It writes even where nothing
// is alive, because other replicas may hold something that is.
func wipe(tx *Tx, c *Call) Reply {
	all := c.seen.Union(tx.cell.Context())
	tx.change(replica.Change{Kind: replica.Delete, Context: &all})
	return OK()
}

// becomeWords returns the command that makes a key the collection that an edit replaces it with. With nx,
// it answers null where a key exists. event is what subscribers hear of it; "" where nobody wants to know. An edit that
// makes a string pushes it.
func becomeWords(key []byte, e *version.Edit, nx bool, event string) [][]byte {
	how := append([]byte{byte(e.Kind), 0}, event...)
	if nx {
		how[1] = 1
	}
	words := [][]byte{[]byte(Become), key, how, strconv.AppendInt(nil, e.Expiry, 10)}
	if e.Push != nil {
		return append(words, e.Push.Values...)
	}
	for _, c := range e.Changes {
		words = append(words, c.Name, c.Value)
	}
	return words
}

func parseBecome(c *Call) (err error) {
	if len(c.Args[2]) < 2 {
		return ErrSyntax
	}
	switch k := version.Kind(c.Args[2][0]); {
	case k == version.String && len(c.Args) != 5, k != version.String && k != version.List && len(c.Args)%2 != 0:
		return ErrSyntax
	}
	c.expiry, err = ParseInt(c.Args[3])
	return err
}

func become(tx *Tx, c *Call) Reply {
	how, elements := c.Args[2], c.Args[4:]
	if how[1] == 1 && tx.Exists() {
		return Reply{}
	}
	if version.Kind(how[0]) == version.String {
		tx.Put(elements[0], c.expiry)
		return OK()
	}
	e := replacement(version.Kind(how[0]), c.expiry)
	if e.Kind == version.List {
		e.Push, elements = &version.Push{Values: elements}, nil
	}
	for ; len(elements) > 0; elements = elements[2:] {
		e.Changes = append(e.Changes, version.FieldChange{Name: elements[0], Value: elements[1]})
	}
	tx.Edit(e)
	return OK()
}

// pluck takes an element out of a list. Its last word may be the end that it was at, for subscribers.
func pluck(tx *Tx, c *Call) Reply {
	one := *c
	one.Args = c.Args[:3]
	return removeFrom(tx, &one)
}

// endOf answers the place and the value of the element at one end of a list; null if there is none.
func endOf(tx *Tx, c *Call) Reply {
	v := tx.Collection(version.List)
	if v.Len() == 0 {
		return Reply{}
	}
	place, value := end(v, Is(c.Args[2], "LEFT"), 0)
	return Array(Bulk(place), Bulk(value))
}

// put adds an element at one end of a list, and answers its place: LMOVE may have to take it back.
func put(tx *Tx, c *Call) Reply {
	v, left := tx.Collection(version.List), Is(c.Args[2], "LEFT")
	var last, at []byte
	if v.Len() > 0 {
		last, _ = end(v, left, 0)
	}
	if now := uint64(version.TimestampAt(tx.Now)); left {
		at = place.Left(last, now, rand.Uint64())
	} else {
		at = place.Right(last, now, rand.Uint64())
	}
	tx.add(version.List, [][]byte{at}, c.Args[3:])
	return Bulk(at)
}
