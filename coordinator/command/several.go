package command

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// Several is how a command on several keys together sees and changes them: by a Tx for each.
// The command changes a key once at most, and deletes only what Get has found.
//
// If all keys are in one slot, the command has a call for each key, and these calls have one
// turn (Together). The last one carries the command out, with the turns of all of them: so
// nobody sees it half done. If the keys are in several slots, the command works on what was
// read of them before ([Apart]), and what it writes is carried out after it.
type Several struct {
	txs  []Tx // of the different keys
	keys []wire.Key
	of   []int32 // the place in txs of each key that the command names
	size int     // each key's share of the command, in bytes

	looked map[lookup]Reply // what was read beside the keys
	wanted []lookup         // what has to be read, too, before the command can be carried out
}

// lookup is a string, or a field of a hash, that a command reads although it does not name the key.
type lookup struct{ key, field string }

// Key returns the access to the n-th key that the command names. It is the same where the
// command names a key twice.
func (s *Several) Key(n int) *Tx { return &s.txs[s.of[n]] }

// Keys returns how many keys the command names.
func (s *Several) Keys() int { return len(s.of) }

const (
	// ErrCrossSlot answers a command on keys of several slots where they have to be in one.
	ErrCrossSlot = Fault("CROSSSLOT Keys in request don't hash to the same slot")
	errLostKey   = Fault("ERR one of the keys cannot be read: nothing was done")
)

// IsSeveral reports whether the command treats its keys together, and not one by one.
func (c *Command) IsSeveral() bool { return c.several != nil }

// target is which one of its keys a command replaces.
type target uint8

const (
	noKey target = iota
	firstKey
	lastKey
)

// onlyReplaces reports whether a call is on a key that the command replaces, and does not read.
func (s *Several) onlyReplaces(c *Call) bool {
	if s == nil || c.Command.replaces == noKey {
		return false
	}
	if len(s.of) == 1 {
		return false // SORT or GEORADIUS without STORE
	}
	at, others := s.of[0], s.of[1:]
	if c.Command.replaces == lastKey {
		at, others = s.of[len(s.of)-1], s.of[:len(s.of)-1]
	}
	return int(at) == len(s.keys)-1-c.More && !slices.Contains(others, at)
}

// InOneSlot reports whether all keys of a command are in one slot.
func (c *Command) InOneSlot(args [][]byte) bool {
	at := c.positions(args)
	return !c.LooksUp(args) && !slices.ContainsFunc(at, func(i int) bool { return ring.Slot(args[i]) != ring.Slot(args[at[0]]) })
}

// OnlyReads reports whether a command with these words changes nothing.
func (c *Command) OnlyReads(args [][]byte) bool {
	return c.Class == Reading || c.replaces == lastKey && len(c.positions(args)) == 1 // SORT or GEORADIUS without STORE
}

// LooksUp reports whether a command may read keys that it does not name.
func (c *Command) LooksUp(args [][]byte) bool {
	if !c.looks {
		return false
	}
	o, _ := sortingOf(args)
	return o.denied != ""
}

// positions returns where the keys are among a command's words.
func (c *Command) positions(args [][]byte) (at []int) {
	for i := range c.keys {
		first, last, step := c.keys[i].Range(args)
		for p := first; p <= last; p += step {
			at = append(at, p)
		}
	}
	if c.moves {
		at = append(at, at[0])
	}
	return at
}

// several returns a command's call, for no key yet, with the access to its keys, without any Tx.
func (w *World) several(cmd *Command, words Words, now int64) (c Call, err error) {
	s, args := &Several{}, words.Args
	c = Call{Command: cmd, Words: words, into: words.DB, Class: cmd.Class, world: w, now: now, several: s}
	if cmd.parse != nil {
		if err := cmd.parse(&c); err != nil {
			return c, err
		}
	}
	type place struct {
		db  uint8
		key string
	}
	places := map[place]int32{}
	named := cmd.positions(args)
	for n, i := range named {
		k, db := args[i], c.DB
		if err := w.CheckKey(k); err != nil {
			return c, err
		}
		if n == len(named)-1 {
			db = c.into
		}
		at, ok := places[place{db, string(k)}]
		if !ok {
			at = int32(len(s.keys))
			places[place{db, string(k)}] = at
			s.keys = append(s.keys, wire.Key{Slot: ring.Slot(k), DB: db, Key: k})
		}
		s.of = append(s.of, at)
	}
	for _, a := range args {
		s.size += len(a)
	}
	s.size = 1 + s.size/len(s.keys)
	return c, nil
}

// severalCalls appends the calls of a command on several keys of one slot.
func (w *World) severalCalls(dst []Call, cmd *Command, words Words, now int64) ([]Call, error) {
	c, err := w.several(cmd, words, now)
	if err != nil {
		return dst, err
	}
	if !cmd.InOneSlot(words.Args) {
		return dst, ErrCrossSlot
	}
	for i, k := range c.several.keys {
		c.Key = k
		c.More = len(c.several.keys) - 1 - i
		dst = append(dst, c)
	}
	return dst, nil
}

// Whole returns the one of a command's calls that has its reply, or that failed.
func Whole(calls []Call) *Call {
	for i := range calls {
		if calls[i].Err != nil {
			return &calls[i]
		}
	}
	return &calls[len(calls)-1]
}

// join takes the turn of a call's key. With the last one it carries the command out.
func (s *Several) join(c *Call, turn Turn) error {
	if c.More == len(s.keys)-1 {
		s.txs = s.txs[:0]
	}
	s.txs = append(s.txs, Tx{Now: turn.Now(), cell: turn.Cell(), turn: turn, together: c.Together, several: s, world: c.world})
	switch {
	case c.More > 0:
		return nil
	case len(s.txs) < len(s.keys):
		return errLostKey
	}
	err := s.run(c)
	if err == nil {
		s.tellEvents(c)
	}
	return err
}

func (s *Several) run(c *Call) (err error) {
	c.Reply, err = c.Command.several(s, c)
	return cmp.Or(err, s.failed())
}

// failed returns the first error of a key. After it, nothing is written.
func (s *Several) failed() error {
	for i := range s.txs {
		if s.txs[i].err != nil {
			return s.txs[i].err
		}
	}
	return nil
}

// Apart is a command on keys of several slots, or one that only reads. First carry out the
// commands that Reads returns, then call Run with their replies. As long as Wanted returns commands, carry
// them out and call RunAgain with their replies. Then carry out Writes.
type Apart struct {
	*Several
	call    Call
	seen    [][]byte // the contexts of what was read, by key
	changes []later
}

// Apart plans a command.
func (w *World) Apart(cmd *Command, words Words, now int64) (*Apart, error) {
	c, err := w.several(cmd, words, now)
	return &Apart{Several: c.several, call: c}, err
}

// Reads returns the commands that read the keys.
func (a *Apart) Reads() (commands []Words) {
	name := []byte(Fetch)
	if a.call.Class == Reading && a.call.Of == version.String && !a.call.all && a.call.Name != "lcs" { // it has an error of its own
		name = []byte("get")
	}
	for _, k := range a.keys {
		commands = append(commands, Words{k.DB, [][]byte{name, k.Key}})
	}
	return commands
}

// later is a turn that notes its change.
type later struct {
	a      *Apart
	key    int
	change replica.Change
}

func (l *later) Now() int64                { return l.a.call.now }
func (l *later) Cell() *version.Cell       { return l.a.txs[l.key].cell }
func (l *later) Number() int64             { return 0 }
func (l *later) Written() *version.Version { return nil }

func (l *later) Change(c replica.Change) error {
	l.change = c
	l.a.changes = append(l.a.changes, *l)
	return nil
}

// wholeCell is how many words the reply to Fetch has if the first is a whole cell.
const wholeCell = 4

// Run carries the command out on what was read of the keys.
func (a *Apart) Run(read []Reply) (Reply, error) {
	for i := range read {
		tx := Tx{Now: a.call.now, turn: &later{a: a, key: i}, several: a.Several, world: a.call.world}
		value, expiry, seen := read[i].Bytes(), int64(0), []byte(nil)
		if l := read[i].List(); l != nil {
			value, expiry, seen = l[0].Bytes(), l[1].Int(), l[2].Bytes()
		}
		if l := read[i].List(); len(l) == wholeCell {
			var err error
			if tx.cell, err = version.DecodeCell(bytes.Clone(value)); err != nil {
				return Reply{}, err
			}
		} else if !read[i].IsNull() {
			m := version.Mint{Actor: version.Actor{ID: 1}, Time: version.TimestampAt(tx.Now), Now: tx.Now}
			var err error
			if tx.cell, _, _, err = (*version.Cell)(nil).Put(m, version.Write{Value: value, Expiry: expiry}); err != nil {
				return Reply{}, err
			}
		}
		a.txs, a.seen = append(a.txs, tx), append(a.seen, seen)
	}
	a.looked = map[lookup]Reply{}
	return a.RunAgain(nil)
}

// RunAgain carries the command out when what it has looked for is known, too.
func (a *Apart) RunAgain(found []Reply) (Reply, error) {
	for i := range found {
		a.looked[a.wanted[i]] = found[i]
	}
	a.wanted = nil
	err := a.run(&a.call)
	return a.call.Reply, err
}

// Wanted returns the commands that read what Run has looked for in vain. If there are any, it has done
// nothing.
func (a *Apart) Wanted() (commands []Words) {
	for _, at := range a.wanted {
		words := [][]byte{[]byte("get"), []byte(at.key)}
		if at.field != "" {
			words = [][]byte{[]byte("hget"), []byte(at.key), []byte(at.field)}
		}
		commands = append(commands, Words{a.call.DB, words})
	}
	return commands
}

// Writes returns the commands that write what the command has changed. The first one has to
// be carried out before the others. If it answers null, another client has meanwhile created a
// key that the command did not find: then nothing was written, and the command has to begin
// again.
func (a *Apart) Writes() (commands []Words) {
	for i := range a.changes {
		c, to := &a.changes[i].change, a.keys[a.changes[i].key]
		key := to.Key
		tx := &a.txs[a.changes[i].key]
		looked, found := tx.asked, tx.found
		var words [][]byte
		missed := i == 0 && looked && !found
		event := ""
		if a.call.world.events() != 0 {
			event = a.call.eventName(slices.Index(a.of, int32(a.changes[i].key)))
		}
		switch {
		case c.Kind == replica.Edit: // it replaces the key: SMOVE is not carried out this way
			words = becomeWords(key, c.Edit, missed, event)
		case c.Kind == replica.Delete: // but not what was written there since
			words = DropWords(key, a.seen[a.changes[i].key], tx.cell)
			if event == "rename_from" {
				words = append(words[:len(words):len(words)], make([][]byte, 4-len(words))...)
				words = append(words, []byte(event))
			}
		case a.call.Name == "pfmerge" && found: // elements that were added since stay
			words = [][]byte{[]byte(PFRaise), key, c.Value}
		case event != "" && event != "set":
			words = becomeWords(key, &version.Edit{Expiry: c.Expiry, Push: &version.Push{Values: [][]byte{c.Value}}}, missed, event)
		default:
			words = [][]byte{[]byte("set"), key, c.Value}
			if c.Expiry != 0 {
				words = append(words, []byte("PXAT"), strconv.AppendInt(nil, c.Expiry, 10))
			}
			if missed {
				words = append(words, []byte("NX"))
			}
		}
		commands = append(commands, Words{to.DB, words})
	}
	return commands
}
