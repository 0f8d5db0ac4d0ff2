package collection

import (
	"slices"
	"sync"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads the Pasts that a head has spilled to rows (storage/version/head_past.go).

// PastRow returns the row of a field's spilled Past. row is the key's row.
func PastRow(row []byte, rowSet uint32, f *version.Field) []byte {
	prefix, _ := rowkey.PastRows(row, rowSet)
	return f.AppendPosition(prefix)
}

// HeadWithPasts returns the head with its spilled Pasts in a span of fields. If rows are damaged, it
// returns the head with the others, and the error.
func (l *Loader) HeadWithPasts(s version.Span) (version.Head, error) {
	if !l.Head.HasSpilledPasts() {
		return l.Head, nil
	}
	from, to := rowkey.PastRows(l.Row, l.Head.RowSet())
	if s.After != nil {
		from = append(PastRow(l.Row, l.Head.RowSet(), s.After), 0)
	}
	if s.Last != nil {
		to = append(PastRow(l.Row, l.Head.RowSet(), s.Last), 0)
	}
	pasts, err := l.appendPasts(nil, from, to)
	return l.Head.WithPasts(pasts, s == version.Span{}), err
}

// headWithPastsOf returns the head with its spilled Pasts of some sorted fields.
func (l *Loader) headWithPastsOf(fields []version.Field) (_ version.Head, err error) {
	var pasts []version.Field
	for i := 0; l.Head.HasSpilledPasts() && i < len(fields) && err == nil; i++ {
		row := PastRow(l.Row, l.Head.RowSet(), &fields[i])
		pasts, err = l.appendPasts(pasts, row, append(slices.Clip(row), 0))
	}
	if len(pasts) == 0 {
		return l.Head, err
	}
	return l.Head.WithPasts(pasts, false), err
}

func (l *Loader) appendPasts(pasts []version.Field, from, to []byte) (_ []version.Field, damage error) {
	err := l.walk(from, to, false, func(row, value []byte, damaged error) (bool, error) {
		if cell, err := storage.DecodeCell(row, slices.Clone(value), damaged); err != nil {
			damage = err
		} else {
			pasts = append(pasts, cell.Fields...)
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	return pasts, damage
}

// HeadWithPasts returns a key's head with all its Pasts, or its cell if that is not split.
func (r *Reader) HeadWithPasts(k wire.Key) (*version.Cell, error) {
	return r.inSnapshot(rowOf(k), func(l *Loader) (*version.Cell, error) {
		head, err := l.HeadWithPasts(version.Span{})
		return head.Cell(), err
	})
}

// SpilledHeads are the heads with spilled Pasts that were written or read since the start.
type SpilledHeads struct {
	mu   sync.Mutex
	busy map[string]bool // by row: since the last call of TakeQuiet
}

// Note records that a row was read or written, if its cell is such a head.
func (s *SpilledHeads) Note(row []byte, head *version.Cell, written bool) {
	if !head.HasSpilledPasts() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy == nil {
		s.busy = map[string]bool{}
	}
	s.busy[string(row)] = written || s.busy[string(row)]
}

// TakeQuiet returns and forgets the rows that were not written since its last call.
func (s *SpilledHeads) TakeQuiet() (rows [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for row, busy := range s.busy {
		if s.busy[row] = false; !busy {
			rows = append(rows, []byte(row))
			delete(s.busy, row)
		}
	}
	return rows
}
