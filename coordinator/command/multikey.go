package command

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// MultiKey is how a command on several keys together sees and changes them: by a Tx for each.
// The command changes a key once at most, and deletes only what Get has found.
//
// If all keys are in one slot, the command has a call for each key, and these calls have one
// turn (Together). The last one carries the command out, with the turns of all of them: so
// nobody sees it half done. If the keys are in several slots, the command works on copies
// of their cells ([CrossSlot]).
type MultiKey struct {
	txs   []Tx // of the different keys
	keys  []wire.Key
	index []int32 // the place in txs of each key that the command names
	size  int     // each key's share of the command, in bytes

	Lookups Lookups
	copies  []keyCopy  // of each of txs, in an Across; else nil
	fetches []keyFetch // more of these that has to be read before the command can be carried out
}

// Key returns the access to the n-th key that the command names. It is the same where the
// command names a key twice.
func (s *MultiKey) Key(n int) *Tx { return &s.txs[s.index[n]] }

// Keys returns how many keys the command names.
func (s *MultiKey) Keys() int { return len(s.index) }

const (
	// ErrCrossSlot answers a command on keys of several slots where they have to be in one.
	ErrCrossSlot = Fault("CROSSSLOT Keys in request don't hash to the same slot")
	errLostKey   = Fault("ERR one of the keys cannot be read: nothing was done")
)

// onlyReplaces reports whether a call is on a key that the command replaces, and does not read.
func (s *MultiKey) onlyReplaces(c *Call) bool {
	if s == nil {
		return false
	}
	at, read := s.replacedKey(c.Command)
	return at == len(s.keys)-1-c.More && !read
}

// replacedKey returns which of the different keys a command replaces, -1 for none, and whether it also reads that key.
func (s *MultiKey) replacedKey(cmd *Command) (key int, read bool) {
	if cmd.Replaces == NoKey || len(s.index) == 1 { // SORT or GEORADIUS without STORE
		return -1, false
	}
	at, others := s.index[0], s.index[1:]
	if cmd.Replaces == LastKey {
		at, others = s.index[len(s.index)-1], s.index[:len(s.index)-1]
	}
	return int(at), slices.Contains(others, at)
}

// planMultiKey returns a command's call, for no key yet, with the access to its keys, without any Tx.
func (w *Env) planMultiKey(cmd *Command, words Request, now int64) (c Call, err error) {
	s, args := &MultiKey{Lookups: w.NewLookups(words.DB)}, words.Args
	c = Call{Command: cmd, Request: words, TargetDB: words.DB, Class: cmd.Class, Env: w, Now: now, multi: s}
	if cmd.Parse != nil {
		if err := cmd.Parse(&c); err != nil {
			return c, err
		}
	}
	type place struct {
		db  uint8
		key string
	}
	places := map[place]int32{}
	named := cmd.KeyPositions(args)
	for n, i := range named {
		k, db := args[i], c.DB
		if err := w.CheckKey(k); err != nil {
			return c, err
		}
		if n == len(named)-1 {
			db = c.TargetDB
		}
		at, ok := places[place{db, string(k)}]
		if !ok {
			at = int32(len(s.keys))
			places[place{db, string(k)}] = at
			s.keys = append(s.keys, wire.Key{Slot: ring.Slot(k), DB: db, Key: k})
		}
		s.index = append(s.index, at)
	}
	for _, a := range args {
		s.size += len(a)
	}
	s.size = 1 + s.size/len(s.keys)
	return c, nil
}

// multiKeyCalls appends the calls of a command on several keys of one slot.
func (w *Env) multiKeyCalls(dst []Call, cmd *Command, words Request, now int64) ([]Call, error) {
	c, err := w.planMultiKey(cmd, words, now)
	if err != nil {
		return dst, err
	}
	if !cmd.InOneSlot(words.Args) {
		return dst, ErrCrossSlot
	}
	for i, k := range c.multi.keys {
		c.Key = k
		c.More = len(c.multi.keys) - 1 - i
		dst = append(dst, c)
	}
	return dst, nil
}

// Outcome returns the one of a command's calls that has its reply, or that failed.
func Outcome(calls []Call) *Call {
	for i := range calls {
		if calls[i].Err != nil {
			return &calls[i]
		}
	}
	return &calls[len(calls)-1]
}

// addKey takes the turn of a call's key. With the last one it carries the command out.
func (s *MultiKey) addKey(c *Call, turn CellAccess) error {
	if c.More == len(s.keys)-1 {
		s.txs = s.txs[:0]
	}
	s.txs = append(s.txs, Tx{Now: turn.Now(), cell: turn.Cell(), access: turn, txn: c.SlotTxn, multi: s, env: c.Env})
	switch {
	case c.More > 0:
		return nil
	case len(s.txs) < len(s.keys):
		return errLostKey
	}
	err := s.run(c)
	if err == nil {
		s.publishEvents(c)
	}
	return err
}

func (s *MultiKey) run(c *Call) (err error) {
	c.Reply, err = c.Command.MultiHandler(s, c)
	return cmp.Or(err, s.Err())
}

// Err returns the first error of a key. After it, nothing is written.
func (s *MultiKey) Err() error {
	for i := range s.txs {
		if s.txs[i].err != nil {
			return s.txs[i].err
		}
	}
	return nil
}

// Repeats reports whether the n-th key is one that the command has named before.
func (s *MultiKey) Repeats(n int) bool { return slices.Contains(s.index[:n], s.index[n]) }
