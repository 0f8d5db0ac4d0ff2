package command

import (
	"math"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is commands whose client waits until a key has something for it, such as BLPOP. The command itself
// never waits: where there is nothing, it answers null. Package resp has the client wait, and tries again.
//
// What nodes pass on has the client's ticket in place of the timeout, so that whoever came first is served first. In
// a transaction there is no ticket, and the command takes what it finds.

const (
	errTimeout         = Fault("ERR timeout is not a float or out of range")
	errNegativeTimeout = Fault("ERR timeout is negative")
)

// BlockPolicy says how a command waits.
type BlockPolicy struct {
	// TimeoutFirst: the timeout is the first word after the name, and not the last.
	TimeoutFirst bool
	// Want returns what the client wants of its keys, or, if the command moves elements, of the first one.
	Want func(args [][]byte) waitq.Want
	// OneKey returns the words of the same command on one of its keys; nil: it needs all of them.
	OneKey func(args [][]byte, key []byte) [][]byte
}

func (w *BlockPolicy) timeoutAt(args [][]byte) int {
	if w.TimeoutFirst {
		return 1
	}
	return len(args) - 1
}

// withTicket returns the words with a ticket in place of the timeout.
func (w *BlockPolicy) withTicket(args [][]byte, ticket []byte) [][]byte {
	args = slices.Clone(args)
	args[w.timeoutAt(args)] = ticket
	return args
}

// Blocks reports whether clients of the command may wait.
func (c *Command) Blocks() bool { return c.BlockPolicy != nil }

// MayBlock reports whether a client may wait that sends these words.
func (c *Command) MayBlock(args [][]byte) bool {
	if c.BlockPolicy != BlockOnStreams {
		return c.BlockPolicy != nil
	}
	r, err := ParseXReadArgs(args)
	return err == nil && r.timeoutAt > 0
}

// Blocking is a command whose client may wait.
type Blocking struct {
	NonBlocking Request       // the same command, but it does not wait
	Timeout     time.Duration // 0: for ever
	cmd         *Command
	keys        [][]byte  // that the client waits for
	read        XReadArgs // of XREAD and XREADGROUP
}

// Attempt is what a client tries on one of its keys.
type Attempt struct {
	Request Request
	Key     waitq.Key
}

// ParseBlocking reads a command whose client may wait.
func (w *Env) ParseBlocking(cmd *Command, words Request) (a Blocking, err error) {
	if cmd.BlockPolicy == BlockOnStreams {
		return w.parseBlockingXRead(cmd, words)
	}
	a.cmd, a.NonBlocking = cmd, Request{words.DB, cmd.BlockPolicy.withTicket(words.Args, nil)}
	if a.keys, err = w.checkBlocking(cmd, a.NonBlocking); err != nil {
		return a, err
	}
	if cmd.BlockPolicy.OneKey == nil {
		a.keys = a.keys[:1]
	}
	a.Timeout, err = parseTimeout(words.Args[cmd.BlockPolicy.timeoutAt(words.Args)])
	return a, err
}

// checkBlocking checks the words of a command that waits, and returns its keys.
func (w *Env) checkBlocking(cmd *Command, words Request) (keys [][]byte, err error) {
	if err := cmd.Parse(&Call{Command: cmd, Request: words, Env: w}); err != nil {
		return nil, err
	}
	positions := cmd.KeyPositions(words.Args)
	keys = make([][]byte, len(positions))
	for i, at := range positions {
		keys[i] = words.Args[at]
		if err := w.CheckKey(keys[i]); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// maxTimeout is as good as for ever.
const maxTimeout = 100 * 365 * 24 * time.Hour

// parseTimeout reads a number of seconds, and rounds it up to milliseconds. One that is too large is negative, as in Redis.
func parseTimeout(word []byte) (time.Duration, error) {
	f, err := ParseFloat(word)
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

// Places returns the client's place at each of its keys, in the order in which it tries them.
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

// Attempt returns what a client with a ticket tries on its i-th key.
func (a *Blocking) Attempt(i int, ticket waitq.Ticket) Attempt {
	w, args := a.cmd.BlockPolicy, a.NonBlocking.Args
	switch {
	case a.ReadsStreams():
		args = a.readOne(i)
	case w.OneKey == nil:
		args = w.withTicket(args, ticket.Word())
	default:
		args = w.withTicket(w.OneKey(args, a.keys[i]), ticket.Word())
	}
	return Attempt{Request: Request{a.NonBlocking.DB, args}, Key: a.key(i)}
}

// WithTicket wraps the parse of a command that waits.
func WithTicket(then func(*Call) error) func(*Call) error {
	return func(c *Call) (err error) {
		if c.ticket, err = waitq.ParseTicket(c.Args[c.BlockPolicy.timeoutAt(c.Args)]); err == nil && then != nil {
			err = then(c)
		}
		return err
	}
}

// Share returns which of a key's n elements the client may take, seen from the end from which it takes them: after
// skip others it may take most. The others are for clients that have waited longer.
func (s *MultiKey) Share(c *Call, key, n int) (skip, most int) {
	k, want := &s.keys[s.index[key]], c.BlockPolicy.Want(c.Args)
	if c.Env.Take == nil {
		return 0, min(n, int(want.Most))
	}
	return c.Env.Take(waitq.Key{Slot: k.Slot, DB: k.DB, Name: string(k.Key)}, c.ticket, want, n)
}

// BlockingPop is the commands that remove elements from the first key that has some for the client. take removes up to
// most of them, after those that are skipped, and returns what the client is told beside the key, and where the elements
// were. This is answered too if the client has a ticket.
func BlockingPop(take func(tx *Tx, c *Call, skip, most int) (told []Reply, places Reply)) func(*MultiKey, *Call) (Reply, error) {
	return func(s *MultiKey, c *Call) (Reply, error) {
		for n := range s.Keys() {
			tx, key := s.Key(n), &s.keys[s.index[n]]
			v := tx.Collection(c.Kind)
			if err := s.Err(); err != nil {
				return Reply{}, err
			}
			skip, most := s.Share(c, n, v.Len())
			if most == 0 {
				continue
			}
			told, places := take(tx, c, skip, most)
			reply := Array(append([]Reply{Bulk(key.Key)}, told...)...)
			if c.ticket != (waitq.Ticket{}) {
				reply = Array(reply, places)
			}
			return reply, nil
		}
		return NullArray(), nil
	}
}

// GiveBackRequest returns the command that puts back what a client has got, but could not be told. reply is that to a try;
// ok is false if there is nothing to put back, as the element is in another list.
func GiveBackRequest(db uint8, reply *Reply) (words Request, ok bool) {
	l := reply.List()
	if len(l) < 2 {
		return words, false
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

// IsNothing reports whether the reply to a try says that there is nothing yet.
func (r *Reply) IsNothing() bool { return r.kind == null || r.kind == nullArray }

// ClientReply returns what the client is told of the reply to its try.
func (r *Reply) ClientReply() Reply {
	if l := r.List(); len(l) == 2 {
		return l[0]
	}
	return *r
}

// giveBackMembers returns the command that puts back what popZSetShare has told a client. A member that has another score
// meanwhile keeps it.
func giveBackMembers(key []byte, told []Reply) [][]byte {
	words := [][]byte{[]byte("zadd"), key, []byte("NX")}
	if nested := told[0].List(); nested == nil {
		return append(words, told[1].Bytes(), told[0].Bytes())
	}
	for _, m := range told[0].List() {
		words = append(words, m.List()[1].Bytes(), m.List()[0].Bytes())
	}
	return words
}

// EndsOf returns from which end of a list LMOVE or RPOPLPUSH takes an element, and to which end of the
// other one it adds it: LEFT or RIGHT.
func EndsOf(args [][]byte) (from, to []byte) {
	if len(args) < 5 {
		return []byte("RIGHT"), []byte("LEFT")
	}
	return args[3], args[4]
}
