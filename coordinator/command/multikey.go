package command

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// MultiKey gives the handler of a multi-key command a [Tx] for each key. The handler changes a
// key at most once, and deletes only a key that it has found to exist.
//
// If all keys are in one slot, the command has one call for each key, and the calls run as a
// single-slot transaction ([SlotTxn]). The last call runs the handler with access to all cells,
// so the command is atomic. Otherwise the handler runs on copies of the cells ([CrossSlot]).
type MultiKey struct {
	txs   []Tx // one for each distinct key
	keys  []wire.Key
	index []int32 // for each key argument, its index in txs
	size  int     // each key's share of the command, in bytes

	Lookups Lookups
	copies  []keyCopy  // parallel to txs in a CrossSlot; nil otherwise
	fetches []keyFetch // further reads that the handler needs before it can finish
	prefix  int        // how far [MultiKey.FindCommon] has come in earlier runs of the handler
}

// Key returns the Tx of the n-th key argument. A repeated key has the same Tx each time.
func (s *MultiKey) Key(n int) *Tx { return &s.txs[s.index[n]] }

// Keys returns the number of key arguments.
func (s *MultiKey) Keys() int { return len(s.index) }

const (
	// ErrCrossSlot answers a command whose keys have to be in one slot, but are not.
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

// replacedKey returns the index in s.keys of the key that the command replaces, or -1, and
// whether the command also reads that key.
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

// planMultiKey parses a multi-key command, and finds its distinct keys. The call that it
// returns has no Key yet, and its MultiKey has no Txs.
func (env *Env) planMultiKey(cmd *Command, req Request) (c Call, err error) {
	s, args := &MultiKey{Lookups: env.NewLookups(req.DB)}, req.Args
	c = Call{Command: cmd, Request: req, TargetDB: req.DB, Class: cmd.Class, Env: env, multi: s}
	if err := c.parse(); err != nil {
		return c, err
	}
	type place struct {
		db  uint8
		key string
	}
	places := map[place]int32{}
	named := cmd.KeyPositions(args)
	for n, i := range named {
		k, db := args[i], c.DB
		if err := env.CheckKey(k); err != nil {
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

// multiKeyCalls appends one call for each distinct key of a multi-key command in one slot.
func (env *Env) multiKeyCalls(dst []Call, cmd *Command, req Request) ([]Call, error) {
	c, err := env.planMultiKey(cmd, req)
	if err != nil {
		return dst, err
	}
	if !cmd.InOneSlot(req.Args) {
		return dst, ErrCrossSlot
	}
	for i, k := range c.multi.keys {
		c.Key = k
		c.More = len(c.multi.keys) - 1 - i
		dst = append(dst, c)
	}
	return dst, nil
}

// Outcome returns the call that holds a command's result: the first that failed, or else the
// last.
func Outcome(calls []Call) *Call {
	for i := range calls {
		if calls[i].Err != nil {
			return &calls[i]
		}
	}
	return &calls[len(calls)-1]
}

// addKey adds the cell of a call's key. The call of the last key runs the handler.
func (s *MultiKey) addKey(c *Call, access CellAccess) error {
	if c.More == len(s.keys)-1 {
		s.txs = s.txs[:0]
	}
	s.txs = append(s.txs, Tx{Now: access.Now(), cell: access.Cell(), access: access, txn: c.SlotTxn, multi: s, env: c.Env, err: c.checkExpiries(access.Cell(), access.Now())})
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

// Err returns the first error of any key. Once there is one, no Tx writes.
func (s *MultiKey) Err() error {
	for i := range s.txs {
		if s.txs[i].err != nil {
			return s.txs[i].err
		}
	}
	return nil
}

// IsReady reports whether the handler has all that it has tried to load. If not, a key has failed or more has to be read,
// and the handler must return without a reply or a change.
func (s *MultiKey) IsReady() bool { return s.Err() == nil && len(s.fetches) == 0 }

// Repeats reports whether the n-th key is one that the command has named before.
func (s *MultiKey) Repeats(n int) bool { return slices.Contains(s.index[:n], s.index[n]) }
