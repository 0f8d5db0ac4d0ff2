package command

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/storage/version"
)

// This file is SORT and SORT_RO.

const (
	errSortBy    = Fault("ERR BY option of SORT denied in cluster mode.")
	errSortGet   = Fault("ERR GET option of SORT denied in cluster mode.")
	errSortScore = Fault("ERR One or more scores can't be converted into double")
)

const partlySort = "the keys that BY and GET name are read before, and not in one step with the others"

// sortArgs is what a client wants to be sorted, and how.
type sortArgs struct {
	by          []byte   // the pattern of the weights; nil: the elements are their own
	get         [][]byte // the patterns of what is answered; nil: the elements are
	from, count int64    // of the sorted elements; a negative count: all that follow
	noSort      bool     // in its order
	alpha, desc bool
	storeAt     int   // the place of a key among the words; 0: the result is answered
	denied      Fault // what a member of a Redis Cluster answers, as other keys may be read; "": none are
}

func parseSort(c *Call) error {
	o, err := parseSortArgs(c.Args)
	if o.denied != "" && c.Env.Cluster {
		return o.denied
	}
	return err
}

// parseSortArgs reads the words of SORT and SORT_RO up to the first error.
func parseSortArgs(args [][]byte) (o sortArgs, err error) {
	o.count = -1
	for i := 2; i < len(args) && err == nil; i++ {
		word, rest := args[i], args[i+1:]
		switch {
		case Is(word, "ASC"):
			o.desc = false
		case Is(word, "DESC"):
			o.desc = true
		case Is(word, "ALPHA"):
			o.alpha = true
		case len(rest) == 0:
			err = ErrSyntax
		case Is(word, "LIMIT") && len(rest) > 1:
			if o.from, err = ParseInt(rest[0]); err == nil {
				o.count, err = ParseInt(rest[1])
			}
			i += 2
		case Is(word, "STORE") && Is(args[0], "SORT"):
			i++
			o.storeAt = i
		case Is(word, "BY"):
			i++
			o.addBy(rest[0])
		case Is(word, "GET"):
			i++
			o.get, o.denied = append(o.get, rest[0]), cmp.Or(o.denied, errSortGet)
		default:
			err = ErrSyntax
		}
	}
	return o, err
}

// addBy: a pattern that is the same for all elements says that they stay in their order.
func (o *sortArgs) addBy(pattern []byte) {
	if o.by = pattern; strings.Contains(Quote(string(pattern)), "*") {
		o.denied = cmp.Or(o.denied, errSortBy)
	} else {
		o.noSort = true
	}
}

// sortKey begins again when what it has looked for is there ([MultiKey.look]).
func sortKey(s *MultiKey, c *Call) (Reply, error) {
	o, _ := parseSortArgs(c.Args) // checked before
	elements, err := sortableElements(s.Key(0))
	if err != nil {
		return Reply{}, err
	}
	if k, _ := s.Key(0).Kind(); k == version.Set && o.noSort && o.storeAt > 0 { // a set has no order that could be kept
		o.noSort, o.alpha, o.by = false, true, nil
	} else if k != version.Set && o.noSort && o.desc {
		slices.Reverse(elements)
	}
	if !o.noSort {
		if err := o.sort(s, elements); err != nil {
			return Reply{}, err
		}
	}
	if s.Lookups.Pending() {
		return Reply{}, nil
	}
	var list []Reply
	for _, e := range o.applyLimit(elements) {
		if o.get == nil {
			list = append(list, Bulk(e))
		}
		for _, pattern := range o.get {
			list = append(list, BulkOrNull(lookUpPattern(&s.Lookups, pattern, e)))
		}
	}
	switch {
	case s.Lookups.Pending():
		return Reply{}, nil
	case o.storeAt > 0:
		return storeList(s, list)
	}
	return boundedReply(s.Key(0), Array(list...)), nil
}

// sortableElements returns those of a list, of a set, or of a sorted set: in their order.
func sortableElements(tx *Tx) (all [][]byte, err error) {
	k, ok := tx.Kind()
	switch {
	case !ok:
		return nil, nil
	case k != version.List && k != version.Set && k != version.SortedSet:
		return nil, ErrWrongType
	}
	if k == version.SortedSet {
		m := tx.View().Members()
		for i := range m.Len() {
			all = append(all, m.At(i).Name)
		}
		return all, nil
	}
	for name, value := range tx.View().All() {
		if k == version.Set {
			value = name
		}
		all = append(all, value)
	}
	return all, nil
}

// applyLimit returns the elements that LIMIT wants.
func (o *sortArgs) applyLimit(elements [][]byte) [][]byte {
	n := int64(len(elements))
	elements = elements[min(max(o.from, 0), n):]
	if o.count >= 0 {
		elements = elements[:min(o.count, int64(len(elements)))]
	}
	return elements
}

// storeList makes the last key a list of what SORT would answer, with empty elements in place of nulls.
func storeList(s *MultiKey, list []Reply) (Reply, error) {
	dst, e, size := s.Key(s.Keys()-1), Replacement(version.List, 0), 0
	e.Push = &version.Push{}
	for i := range list {
		e.Push.Values = append(e.Push.Values, list[i].Bytes())
		size += len(list[i].Bytes()) + ElementBytes
	}
	return dst.StoreResult(e, len(list), size)
}

// sortItem is an element and what it is sorted by.
type sortItem struct {
	element, by []byte
	known       bool // there is a by
	score       float64
}

func (o *sortArgs) sort(s *MultiKey, elements [][]byte) error {
	all := make([]sortItem, len(elements))
	for i, e := range elements {
		w := sortItem{element: e, by: e, known: true}
		if o.by != nil {
			w.by, w.known = lookUpPattern(&s.Lookups, o.by, e)
		}
		if err := o.score(&w); err != nil {
			return err
		}
		all[i] = w
	}
	slices.SortStableFunc(all, o.compare)
	for i := range all {
		elements[i] = all[i].element
	}
	return nil
}

// score reads the number that an element is sorted by, if it is sorted by one.
func (o *sortArgs) score(w *sortItem) error {
	if !o.alpha && w.known {
		var rounded, ok bool
		if w.score, rounded, ok = ParseLooseDouble(w.by); rounded || !ok {
			return errSortScore
		}
	}
	return nil
}

func (o *sortArgs) compare(a, b sortItem) (order int) {
	switch {
	case !o.alpha:
		order = cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.element, b.element))
	case a.known && b.known && o.storeAt > 0:
		order = bytes.Compare(a.by, b.by)
	case a.known && b.known: // as C does
		order = cmp.Compare(Quote(string(a.by)), Quote(string(b.by)))
	case a.known:
		order = 1
	case b.known:
		order = -1
	}
	if o.desc {
		return -order
	}
	return order
}

// look returns the value that a pattern of SORT stands for, with the element in place of the star: of a key, or
// of a field of a hash. What is not known yet is wanted: then the command is carried out again.
func lookUpPattern(l *Lookups, pattern, element []byte) (value []byte, ok bool) {
	text := Quote(string(pattern))
	if text == "#" {
		return element, true
	}
	before, _, ok := strings.Cut(text, "*")
	if !ok {
		return nil, false
	}
	after, field := string(pattern[len(before)+1:]), ""
	if key, name, ok := strings.Cut(after, "->"); ok && Quote(name) != "" {
		after, field = key, name
	}
	return l.Get(before+string(element)+after, field)
}

// sortReadsOtherKeys reports whether BY or GET make SORT read keys that it does not name.
func sortReadsOtherKeys(args [][]byte) bool {
	o, _ := parseSortArgs(args)
	return o.denied != ""
}

// sortDestination returns the position of the key after STORE; 0 if there is none.
func sortDestination(args [][]byte) int {
	o, _ := parseSortArgs(args)
	return o.storeAt
}
