package command

import (
	"sync"

	"github.com/dynaring/dynaring/coordinator/command/stream"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is the commands on the entries of a stream. What belongs to it is in its fields (package stream).
//
// A large stream is not read as a whole. So a command's part ([Command.Needs]) looks at everything at which the command itself
// looks, and at all fields that it changes.

const (
	errStreamID   = Fault("ERR Invalid stream ID specified as stream command argument")
	errZeroID     = Fault("ERR The ID specified in XADD must be greater than 0-0")
	errSmallID    = Fault("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	errNoMoreIDs  = Fault("ERR The stream has exhausted the last possible ID, unable to add more items")
	errSetSmaller = Fault("ERR The ID specified in XSETID is smaller than the target stream top item")
	errSetDeleted = Fault("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
	errSetAdded   = Fault("ERR The entries_added specified in XSETID is smaller than the target stream length")
	errAddedSmall = Fault("ERR entries_added must be positive")
)

// streamView are a stream as a command sees it.
type streamView struct{ version.View }

func streamOf(tx *Tx) streamView { return streamView{tx.Collection(version.Stream)} }

// dryRun returns a part that has what look looks at.
func dryRun(look func(s streamView)) version.Projection {
	return version.Projection{DryRun: func(v version.View) { look(streamView{v}) }}
}

// entry is one entry.
type entry struct {
	id stream.ID
	version.Shown
}

func (e *entry) decoded() stream.Entry { return stream.DecodeEntry(e.Value()) }

// reply answers the entry: its id, and names and values.
func (e *entry) reply() Reply { return Array(Bulk(e.id.Text()), PairsReply(e.Value())) }

// eachEntry calls fn with the entries from one id to another, both included, or back, until it returns false.
func (s streamView) eachEntry(from, to stream.ID, back bool, fn func(e entry) bool) {
	if s.View.NumEntries() == 0 || from.Compare(to) > 0 {
		return
	}
	first, behind := stream.Entries(from, to)
	s.Walk(first, behind, back, func(name []byte, v version.Shown) bool { return fn(entry{stream.IDOf(name), v}) })
}

// edgeEntry returns the first entry, or the last one; it has no versions if there is none.
func (s streamView) edgeEntry(last bool) (found entry) {
	s.eachEntry(stream.ID{}, stream.Last, last, func(e entry) bool {
		found = e
		return false
	})
	return found
}

// entryByID returns an entry; it has no versions if there is none.
func (s streamView) entryByID(id stream.ID) entry {
	if s.NumEntries() == 0 {
		return entry{}
	}
	return entry{id, s.Look(stream.EntryKey(id))}
}

// state returns what is known of the whole stream, and its last entry.
func (s streamView) state() (now stream.State, last entry) {
	if s.Len() == 0 {
		return now, last
	}
	now, last = stream.DecodeState(s.Look(stream.StateKey)), s.edgeEntry(true)
	if last.Shown != nil && last.id.Compare(now.Last) > 0 {
		now.Last, now.Added = last.id, last.decoded().Number
	}
	return now, last
}

// appendRunStart appends the change that says that a node has begun to add entries, unless it has added the last one.
func appendRunStart(changes []version.FieldChange, id stream.ID, last entry) []version.FieldChange {
	c := version.FieldChange{Name: stream.RunKey(id), Value: []byte{}}
	if last.Shown != nil {
		c.Unless = last.Shown[0].Dot.Actor
	}
	return append(changes, c)
}

// stateChange returns the change that sets what is known of a stream.
func stateChange(s stream.State) version.FieldChange {
	return version.FieldChange{Name: stream.StateKey, Value: s.Value()}
}

// ParseID reads an id of which the second number may be missing.
func ParseID(word []byte) (stream.ID, error) {
	id, err := stream.Parse(word, 0)
	if err != nil {
		return id, errStreamID
	}
	return id, nil
}

func parseIDs(words [][]byte) (ids []stream.ID, err error) {
	ids = make([]stream.ID, len(words))
	for i := range words {
		if ids[i], err = ParseID(words[i]); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// xAddArgs is XADD's words.
type xAddArgs struct {
	trimArgs
	noCreate bool
	id       stream.ID // if isGiven
	isGiven  bool
	seqGiven bool
	pairs    [][]byte
}

func parseXAddArgs(args [][]byte) (a xAddArgs, err error) {
	at, err := a.parse(args, func(i int) (taken, done bool, err error) {
		switch word := args[i]; {
		case len(word) == 1 && word[0] == '*':
			return true, true, nil
		case Is(word, "NOMKSTREAM"):
			a.noCreate = true
			return true, false, nil
		default:
			a.isGiven, a.seqGiven = true, true
			if n := len(word); n > 2 && string(word[n-2:]) == "-*" {
				a.seqGiven, word = false, word[:n-2]
			}
			a.id, err = ParseID(word)
			return true, true, err
		}
	})
	if err != nil {
		return a, err
	}
	if at++; at < len(args) {
		a.pairs = args[at:]
	}
	switch {
	case len(a.pairs) < 2 || len(a.pairs)%2 != 0:
		return a, ErrArity(string(AppendLower(nil, args[0])))
	case a.isGiven && a.seqGiven && a.id.IsZero():
		return a, errZeroID
	}
	return a, nil
}

func parseXAdd(c *Call) error {
	_, err := parseXAddArgs(c.Args)
	return err
}

// next returns the id of the new entry.
func (a *xAddArgs) next(last stream.ID, now int64, side int) (id stream.ID, err error) {
	ok := true
	switch id = a.id; {
	case last == stream.Last:
		return id, errNoMoreIDs
	case !a.isGiven:
		id, ok = last.After(uint64(max(now, 0)), side)
	case !a.seqGiven && id.Ms == last.Ms:
		id, ok = last.Beside(side)
	case !a.seqGiven:
		id = stream.First(id.Ms, side)
	}
	if !ok || id.Compare(last) <= 0 {
		return id, errSmallID
	}
	return id, nil
}

func sideOf(c *Call) int {
	if c.Env.Side == nil {
		return 0
	}
	return c.Env.Side(c.Key.Slot) % stream.Sides
}

func xAddProjection(c *Call) version.Projection {
	a, _ := parseXAddArgs(c.Args) // checked before
	return dryRun(func(s streamView) {
		if now, _ := s.state(); a.byLen || a.byID {
			id, _ := a.next(now.Last, c.Now, sideOf(c))
			a.victims(s, id, now.Added+1)
		}
	})
}

// xAdd answers the id of the new entry.
func xAdd(tx *Tx, c *Call) Reply {
	a, _ := parseXAddArgs(c.Args)
	s := streamOf(tx)
	if tx.err != nil || a.noCreate && !tx.Exists() {
		return Reply{}
	}
	now, last := s.state()
	id, err := a.next(now.Last, c.Now, sideOf(c))
	if err != nil {
		return tx.Fail(err)
	}
	now.Last, now.Added = id, now.Added+1
	e, grows := version.Edit{Kind: version.Stream}, ElementBytes
	for _, word := range a.pairs {
		grows += len(word)
	}
	gone, all := a.victims(s, id, now.Added)
	e.Changes = removals(gone)
	if all { // the new one, too
		e.Changes = append(e.Changes, stateChange(now))
	} else {
		value := stream.AppendEntry(make([]byte, 0, grows+4*len(a.pairs)), now.Added, a.pairs)
		e.Changes = appendRunStart(append(e.Changes, version.FieldChange{Name: stream.EntryKey(id), Value: value}), id, last)
	}
	if err := tx.CheckLimits(&e, grows); err != nil {
		return tx.Fail(err)
	}
	tx.Edit(e)
	if len(gone) > 0 || all {
		tx.ExtraEvent = "xtrim"
	}
	return Bulk(id.Text())
}

func xLen(tx *Tx, _ *Call) Reply { return Int(int64(streamOf(tx).NumEntries())) }

func xDelProjection(c *Call) version.Projection {
	ids, _ := parseIDs(c.Args[2:])
	return dryRun(func(s streamView) {
		s.state()
		for _, id := range ids {
			s.entryByID(id)
		}
	})
}

// xDel answers how many entries it has removed.
func xDel(tx *Tx, c *Call) Reply {
	s := streamOf(tx)
	if !tx.Exists() {
		return Int(0) // whatever the ids are
	}
	ids, err := parseIDs(c.Args[2:])
	if err != nil {
		return tx.Fail(err)
	}
	now, _ := s.state()
	e, done := version.Edit{Kind: version.Stream}, map[stream.ID]bool{}
	for _, id := range ids {
		if s.entryByID(id).Shown != nil && !done[id] {
			done[id], now.MaxDeleted = true, now.MaxDeleted.Max(id)
			e.Changes = append(e.Changes, version.FieldChange{Name: stream.EntryKey(id)})
		}
	}
	if len(done) > 0 {
		e.Changes = append(e.Changes, stateChange(now))
		tx.Edit(e)
	}
	return Int(int64(len(done)))
}

// xSetIDArgs is the words of XSETID.
type xSetIDArgs struct {
	last, deleted stream.ID
	added         int64 // -1: as it is
}

func parseXSetIDArgs(args [][]byte) (w xSetIDArgs, err error) {
	w.added = -1
	if w.last, err = ParseID(args[2]); err != nil {
		return w, err
	}
	for words := args[3:]; len(words) > 0; words = words[2:] {
		switch {
		case len(words) > 1 && Is(words[0], "ENTRIESADDED"):
			if w.added, err = ParseInt(words[1]); err != nil {
				return w, err
			}
			if w.added < 0 {
				return w, errAddedSmall
			}
		case len(words) > 1 && Is(words[0], "MAXDELETEDID"):
			if w.deleted, err = ParseID(words[1]); err != nil {
				return w, err
			}
			if w.last.Compare(w.deleted) < 0 {
				return w, errSetDeleted
			}
		default:
			return w, ErrSyntax
		}
	}
	return w, nil
}

func parseXSetID(c *Call) error {
	_, err := parseXSetIDArgs(c.Args)
	return err
}

func xSetID(tx *Tx, c *Call) Reply {
	w, _ := parseXSetIDArgs(c.Args) // checked before
	s := streamOf(tx)
	if !tx.Exists() {
		return tx.Fail(ErrNoKey)
	}
	now, last := s.state()
	switch {
	case last.Shown != nil && w.last.Compare(last.id) < 0:
		return tx.Fail(errSetSmaller)
	case w.added >= 0 && int64(s.NumEntries()) > w.added:
		return tx.Fail(errSetAdded)
	}
	if now.Last = w.last; w.added >= 0 {
		now.Added = uint64(w.added)
	}
	if !w.deleted.IsZero() {
		now.MaxDeleted = w.deleted
	}
	tx.Edit(version.Edit{Kind: version.Stream, Changes: []version.FieldChange{stateChange(now)}})
	return OK()
}

func stateProjection(*Call) version.Projection { return dryRun(func(s streamView) { s.state() }) }

// copied returns the changes that make an empty stream the same as this one.
func Copy(v version.View) (changes []version.FieldChange) {
	s := streamView{v}
	known, runs := s.Taken(), s.runs()
	changes = append(changes, version.FieldChange{Name: stream.RunKey(stream.ID{}), Value: []byte{}})
	for name := range s.All() {
		value := s.Look(name)
		c := version.FieldChange{Name: name, Value: value.Value()}
		switch {
		case stream.IsRun(name):
			continue
		case stream.IsGroup(name):
			g := stream.DecodeGroup(value).Copied(known, runs)
			c.Value = g.Value()
		}
		changes = append(changes, c)
	}
	return changes
}

// runs returns a function that returns the runs of the stream.
func (s streamView) runs() func() []stream.Run {
	return sync.OnceValue(func() (all []stream.Run) {
		from, to := stream.Runs()
		s.Walk(from, to, false, func(name []byte, v version.Shown) bool {
			for i := range v {
				all = append(all, stream.Run{ID: stream.IDOf(name), By: v[i].Dot})
			}
			return true
		})
		return all
	})
}

// PairsReply answers the names and values in the field of a stream's entry.
func PairsReply(value []byte) Reply {
	pairs := stream.DecodeEntry(value).Pairs()
	words := make([]Reply, len(pairs))
	for i := range pairs {
		words[i] = Bulk(pairs[i])
	}
	return Array(words...)
}

// EntryProjection loads one entry of a stream.
func EntryProjection(id stream.ID) version.Projection {
	return dryRun(func(s streamView) { s.entryByID(id) })
}

// EntrySiblings returns the concurrent versions of one entry; nil if there is no such entry.
func EntrySiblings(tx *Tx, id stream.ID) version.Shown { return streamOf(tx).entryByID(id).Shown }
