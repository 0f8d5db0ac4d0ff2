package collectioncmd

import (
	"bytes"
	"iter"
	"math"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has SORT as an external merge sort: runs that fit in memory are sorted and spooled,
// and then merged.

const (
	// sortRun is the size of a run in bytes. Each element counts sortItemBytes more than its
	// length.
	sortRun       = 16 << 20
	sortItemBytes = 96
	// sortLookups is the number of elements whose BY and GET keys are read in one batch.
	sortLookups = 256
)

// externalSort is the state of one SORT.
type externalSort struct {
	sortArgs
	x   command.External
	env *command.Env
	db  uint8

	run     []sortItem
	size    int // of the run
	weighed int // elements of the run that have their weights
	runs    []iter.Seq2[sortItem, error]

	out     command.Spool
	outSize int
	pending [][]byte // sorted elements that are not in out yet
}

func sortExternally(env *command.Env, req command.Request, x command.External) (command.Spool, error) {
	key := req.Args[1]
	s := &externalSort{x: x, env: env, db: req.DB}
	s.sortArgs, _ = parseSortArgs(req.Args) // validated by Parse
	found, err := x.Ask([]command.Request{readRequest(req.DB, "type", key)})
	if err != nil {
		return nil, err
	}
	var read command.Request
	switch kind, _ := version.KindNamed(string(found[0].Bytes())); kind {
	case version.List:
		read = s.takeRange("lrange", key)
	case version.SortedSet:
		read = s.takeRange("zrange", key)
	case version.Set:
		read = readRequest(req.DB, "smembers", key)
		s.orderSet()
	case version.String: // or missing: the key was replaced a moment ago
		return nil, nil
	default:
		return nil, command.ErrWrongType
	}
	elements, err := x.Open([]command.Request{read})
	if err == nil {
		err = s.makeRuns(elements[0])
	}
	if err == nil {
		err = s.mergeRuns()
	}
	return s.out, err
}

// takeRange returns the command that reads a list or sorted set by rank. If that can apply LIMIT, the sort no longer does.
func (s *externalSort) takeRange(name string, key []byte) command.Request {
	ranks := version.Ranks{From: 0, To: -1}
	if part, ok := s.slice(); ok && part.Count > 0 {
		ranks, s.from, s.count = part.Ranks(), 0, -1
	}
	return readRequest(s.db, name, key, strconv.AppendInt(nil, int64(ranks.From), 10), strconv.AppendInt(nil, int64(ranks.To), 10))
}

// makeRuns cuts the elements into sorted runs. If they are not to be sorted, an element's
// position is its weight.
func (s *externalSort) makeRuns(elements command.Chunked) error {
	if s.noSort {
		s.alpha, s.by = false, nil
	}
	n := int64(0)
	for part, err := range partsOf(elements) {
		if err != nil {
			return err
		}
		e := bytes.Clone(part.Bytes())
		w := sortItem{element: e, by: e, known: true}
		if n++; s.noSort {
			w.by = strconv.AppendInt(nil, n, 10)
		}
		s.run, s.size = append(s.run, w), s.size+sortItemBytes+len(e)
		if len(s.run)-s.weighed == sortLookups {
			err = s.loadWeights()
		}
		if err == nil && s.size >= sortRun {
			err = s.endRun()
		}
		if err != nil {
			return err
		}
	}
	return s.endRun()
}

// loadWeights gives the new elements of the run their weights.
func (s *externalSort) loadWeights() error {
	fresh := s.run[s.weighed:]
	s.weighed = len(s.run)
	if s.by != nil {
		err := s.withLookups(func(keys *command.Lookups) {
			for i := range fresh {
				fresh[i].by, fresh[i].known = lookUpPattern(keys, s.by, fresh[i].element)
			}
		})
		if err != nil {
			return err
		}
	}
	for i := range fresh {
		if s.by != nil {
			fresh[i].by = bytes.Clone(fresh[i].by) // or it would pin the whole batch in memory
			s.size += len(fresh[i].by)
		}
		if err := s.score(&fresh[i]); err != nil {
			return err
		}
	}
	return nil
}

// withLookups calls use. If that leaves lookups pending, it reads them and calls use again.
func (s *externalSort) withLookups(use func(keys *command.Lookups)) error {
	keys := s.env.NewLookups(s.db)
	if use(&keys); !keys.Pending() {
		return nil
	}
	found, err := s.x.Ask(keys.Requests())
	if err != nil {
		return err
	}
	keys.Resolve(found)
	use(&keys)
	return nil
}

// limitRange returns how many of the sorted elements LIMIT skips, and where it ends.
func (s *externalSort) limitRange() (from, end int64) {
	if from = max(s.from, 0); s.count < 0 || s.count > math.MaxInt64-from {
		return from, math.MaxInt64
	}
	return from, from + s.count
}

// endRun sorts the run, and spools each element with its weight.
func (s *externalSort) endRun() error {
	if err := s.loadWeights(); err != nil {
		return err
	}
	slices.SortStableFunc(s.run, s.compare)
	_, end := s.limitRange()
	spool := s.x.Spool(false)
	for _, w := range s.run[:min(int64(len(s.run)), end)] {
		if err := spool.Add(command.Bulk(w.element)); err != nil {
			return err
		}
		if err := spool.Add(command.BulkOrNull(w.by, w.known)); err != nil {
			return err
		}
	}
	spool.Flush()
	clear(s.run)
	s.runs, s.run, s.size, s.weighed = append(s.runs, s.readRun(spool)), s.run[:0], 0, 0
	return nil
}

func (s *externalSort) readRun(run command.Chunked) iter.Seq2[sortItem, error] {
	return func(yield func(sortItem, error) bool) {
		var w sortItem
		isWeight := false
		for part, err := range partsOf(run) {
			if err == nil && !isWeight {
				w.element, isWeight = append(w.element[:0], part.Bytes()...), true
				continue
			}
			if w.by, w.known, w.score, isWeight = part.Bytes(), !part.IsNull(), 0, false; err == nil {
				err = s.score(&w)
			}
			if !yield(w, err) {
				return
			}
		}
	}
}

func (s *externalSort) mergeRuns() error {
	s.run, s.out = nil, s.x.Spool(false)
	from, end := s.limitRange()
	at := int64(-1)
	err := mergeSorted(s.runs, s.compare, func(w sortItem, _ int) error {
		switch at++; {
		case at >= end:
			return errEnough
		case at < from:
			return nil
		case s.get == nil:
			return s.emit(command.Bulk(w.element))
		}
		if s.pending = append(s.pending, bytes.Clone(w.element)); len(s.pending) < sortLookups {
			return nil
		}
		return s.emitPending()
	})
	if err != nil && err != errEnough {
		return err
	}
	return s.emitPending()
}

// emitPending resolves the GET patterns for the pending elements, and emits the values.
func (s *externalSort) emitPending() error {
	var list []command.Reply
	err := s.withLookups(func(keys *command.Lookups) {
		list = list[:0]
		for _, e := range s.pending {
			for _, pattern := range s.get {
				list = append(list, command.BulkOrNull(lookUpPattern(keys, pattern, e)))
			}
		}
	})
	for i := 0; i < len(list) && err == nil; i++ {
		err = s.emit(list[i])
	}
	s.pending = s.pending[:0]
	return err
}

func (s *externalSort) emit(part command.Reply) error {
	if s.outSize += command.PartBytes + len(part.Bytes()); s.outSize > proto.MaxBulk {
		return command.ErrLongReply
	}
	return s.out.Add(part)
}
