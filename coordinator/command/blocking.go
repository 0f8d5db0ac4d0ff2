package command

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// This file supports blocking commands, such as BLPOP. A handler never blocks: if there is
// nothing to pop, it answers null. The caller then puts the client in a wait queue (package
// waitq), and makes another attempt when the client is woken.
//
// An attempt carries the client's ticket in place of the timeout argument, so that clients are
// served first come, first served. Inside a transaction there is no ticket, and the command
// takes whatever it finds.

const (
	errTimeout         = Fault("ERR timeout is not a float or out of range")
	errNegativeTimeout = Fault("ERR timeout is negative")
)

// BlockPolicy describes how a command blocks.
type BlockPolicy struct {
	// TimeoutFirst is set if the timeout is the first argument rather than the last.
	TimeoutFirst bool
	// Want returns what the client waits for in its keys; for a move, in the source key.
	Want func(args [][]byte) waitq.Want
	// OneKey rewrites the command for one of its keys. It is nil if the command needs all of
	// its keys.
	OneKey func(args [][]byte, key []byte) [][]byte
}

func (w *BlockPolicy) timeoutAt(args [][]byte) int {
	if w.TimeoutFirst {
		return 1
	}
	return len(args) - 1
}

// withTicket returns a copy of args with a ticket in place of the timeout.
func (w *BlockPolicy) withTicket(args [][]byte, ticket []byte) [][]byte {
	args = slices.Clone(args)
	args[w.timeoutAt(args)] = ticket
	return args
}

// Blocks reports whether this is a blocking command.
func (c *Command) Blocks() bool { return c.BlockPolicy != nil }

// MayBlock reports whether the command may block with these arguments. XREAD does only with
// BLOCK.
func (c *Command) MayBlock(args [][]byte) bool {
	if c.BlockPolicy != BlockOnStreams {
		return c.BlockPolicy != nil
	}
	r, err := ParseXReadArgs(args)
	return err == nil && r.timeoutAt > 0
}

// Blocking is a parsed blocking command.
type Blocking struct {
	NonBlocking Request       // the same command without its timeout
	Timeout     time.Duration // 0: forever
	cmd         *Command
	keys        [][]byte  // the keys that the client waits on
	read        XReadArgs // of XREAD and XREADGROUP
}

// Attempt is one non-blocking try of a blocked client, on one of its keys.
type Attempt struct {
	Request Request
	Key     waitq.Key
}

// ParseBlocking parses and validates a blocking command.
func (env *Env) ParseBlocking(cmd *Command, req Request) (a Blocking, err error) {
	if cmd.BlockPolicy == BlockOnStreams {
		return env.parseBlockingXRead(cmd, req)
	}
	a.cmd, a.NonBlocking = cmd, Request{req.DB, cmd.BlockPolicy.withTicket(req.Args, nil)}
	if a.keys, err = env.checkBlocking(cmd, a.NonBlocking); err != nil {
		return a, err
	}
	if cmd.BlockPolicy.OneKey == nil {
		a.keys = a.keys[:1]
	}
	a.Timeout, err = parseTimeout(req.Args[cmd.BlockPolicy.timeoutAt(req.Args)])
	return a, err
}

// checkBlocking validates the arguments of a blocking command, and returns its keys.
func (env *Env) checkBlocking(cmd *Command, req Request) (keys [][]byte, err error) {
	c := Call{Command: cmd, Request: req, Env: env}
	if err := c.parse(); err != nil {
		return nil, err
	}
	positions := cmd.KeyPositions(req.Args)
	keys = make([][]byte, len(positions))
	for i, at := range positions {
		keys[i] = req.Args[at]
		if err := env.CheckKey(keys[i]); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// maxTimeout caps timeouts so that they cannot overflow.
const maxTimeout = 100 * 365 * 24 * time.Hour

// parseTimeout parses seconds, and rounds up to milliseconds. As in Redis, a timeout that
// overflows is reported as negative.
func parseTimeout(arg []byte) (time.Duration, error) {
	f, err := ParseFloat(arg)
	if err != nil {
		return 0, errTimeout
	}
	if f == nil {
		return 0, errNegativeTimeout
	}
	seconds, _ := f.Float64()
	ms := math.Ceil(seconds * 1000)
	if ms < 0 || ms >= math.MaxInt64 {
		return 0, errNegativeTimeout
	}
	return min(time.Duration(min(ms, float64(maxTimeout/time.Millisecond)))*time.Millisecond, maxTimeout), nil
}

// Keys returns how many keys the client waits for.
func (a *Blocking) Keys() int { return len(a.keys) }

// AwaitedKeys returns the keys that the client waits for.
func (a *Blocking) AwaitedKeys() iter.Seq[waitq.Key] {
	return func(yield func(waitq.Key) bool) {
		for i := range a.keys {
			if !yield(a.key(i)) {
				return
			}
		}
	}
}

// EndsWithKey reports whether the wait ends when one of its keys is deleted, as XREADGROUP's does.
func (a *Blocking) EndsWithKey() bool { return a.read.Group != nil }

// Places returns the wait queue entry for each of the client's keys, in the order of its
// attempts.
func (a *Blocking) Places() []waitq.Place {
	want := waitq.Want{Kind: version.Stream, Group: a.read.groupHash()}
	if !a.ReadsStreams() {
		want = a.cmd.BlockPolicy.Want(a.NonBlocking.Args)
	}
	places := make([]waitq.Place, len(a.keys))
	for i := range places {
		places[i] = waitq.Place{Key: a.key(i), Want: want}
	}
	return places
}

func (a *Blocking) key(i int) waitq.Key {
	return waitq.Key{Slot: ring.Slot(a.keys[i]), DB: a.NonBlocking.DB, Name: string(a.keys[i])}
}

// Attempt returns the attempt on the i-th key, for the client whose turn is given.
func (a *Blocking) Attempt(i int, turn waitq.Turn) Attempt {
	w, args := a.cmd.BlockPolicy, a.NonBlocking.Args
	switch {
	case a.ReadsStreams():
		args = a.readOne(i)
	case w.OneKey == nil:
		args = w.withTicket(args, turn.Arg())
	default:
		args = w.withTicket(w.OneKey(args, a.keys[i]), turn.Arg())
	}
	return Attempt{Request: Request{a.NonBlocking.DB, args}, Key: a.key(i)}
}

// WithTicket returns [Command.Parse] for a blocking command: it parses the ticket, and then
// calls then, which may be nil.
func WithTicket(then func(*Call) error) func(*Call) error {
	return func(c *Call) (err error) {
		if c.turn, err = waitq.ParseTurn(c.Args[c.BlockPolicy.timeoutAt(c.Args)]); err == nil && then != nil {
			err = then(c)
		}
		return err
	}
}

// Moves reports whether the command moves its element to another list.
func (a *Blocking) Moves() bool { return !a.ReadsStreams() && a.cmd.BlockPolicy.OneKey == nil }

// Share returns the client's share of the n elements in one of the command's keys.
func (s *MultiKey) Share(c *Call, key, n int) waitq.Share {
	k, want := &s.keys[s.index[key]], c.BlockPolicy.Want(c.Args)
	if c.Env.Take == nil {
		return waitq.Share{Most: min(n, int(want.Most))}
	}
	return c.Env.Take(waitq.Key{Slot: k.Slot, DB: k.DB, Name: string(k.Key)}, c.turn, want, n)
}

// HeldBack returns the reply to an attempt that is held back.
func HeldBack(why waitq.Hold) Reply { return Int(int64(why)) }

// Held returns why the attempt with this reply was held back, if it was. No other reply of a
// blocking command is a number.
func (r *Reply) Held() waitq.Hold {
	if r.kind != integer {
		return waitq.NotHeld
	}
	return waitq.Hold(r.n)
}

// BlockingPop returns the handler of a blocking pop, which pops from the first key in which the
// client has a share. take removes that share. It returns the reply's parts after the key's
// name, and the places of the removed list elements. If the client has a ticket, the reply is a
// pair of the client's reply and these places, so that the pop can be undone
// ([GiveBackRequest]).
func BlockingPop(take func(tx *Tx, c *Call, skip, most int) (told []Reply, places Reply)) func(*MultiKey, *Call) (Reply, error) {
	return func(s *MultiKey, c *Call) (Reply, error) {
		for n := range s.Keys() {
			tx, key := s.Key(n), &s.keys[s.index[n]]
			v := tx.Collection(c.Kind)
			if err := s.Err(); err != nil {
				return Reply{}, err
			}
			share := s.Share(c, n, v.Len())
			if share.Held != waitq.NotHeld {
				return HeldBack(share.Held), nil
			}
			if share.Most == 0 {
				continue
			}
			told, places := take(tx, c, share.Skip, share.Most)
			reply := Array(append([]Reply{Bulk(key.Key)}, told...)...)
			if c.turn != (waitq.Turn{}) {
				reply = Array(reply, places)
			}
			return reply, nil
		}
		return NullArray(), nil
	}
}

// GiveBackRequest returns the request that undoes a successful attempt whose reply could not be
// delivered. ok is false after a move, which is not undone: the element is safe in the other
// list.
func GiveBackRequest(db uint8, reply *Reply) (req Request, ok bool) {
	l := reply.List()
	if len(l) < 2 {
		return req, false
	}
	key, got, places := l[0].List()[0].Bytes(), l[0].List()[1:], l[1].List()
	if len(places) == 0 {
		return Request{db, giveBackMembers(key, got)}, true
	}
	if values := got[0].List(); values != nil {
		got = values
	}
	args := [][]byte{[]byte(GiveBack), key}
	for i, place := range places {
		args = append(args, place.Bytes(), got[i].Bytes())
	}
	return Request{db, args}, true
}

// IsNothing reports whether the reply to an attempt means that the client has to keep waiting.
func (r *Reply) IsNothing() bool { return r.kind == null || r.kind == nullArray }

// ClientReply returns the part of an attempt's reply that goes to the client.
func (r *Reply) ClientReply() Reply {
	if l := r.List(); len(l) == 2 {
		return l[0]
	}
	return *r
}

// giveBackMembers returns the ZADD that restores popped members. With NX, a member that was
// added again meanwhile keeps its new score.
func giveBackMembers(key []byte, told []Reply) [][]byte {
	args := [][]byte{[]byte("zadd"), key, []byte("NX")}
	if nested := told[0].List(); nested == nil {
		return append(args, told[1].Bytes(), told[0].Bytes())
	}
	for _, m := range told[0].List() {
		args = append(args, m.List()[1].Bytes(), m.List()[0].Bytes())
	}
	return args
}

// EndsOf returns the end (LEFT or RIGHT) from which LMOVE or RPOPLPUSH pops, and the end to
// which it pushes.
func EndsOf(args [][]byte) (from, to []byte) {
	if len(args) < 5 {
		return []byte("RIGHT"), []byte("LEFT")
	}
	return args[3], args[4]
}
