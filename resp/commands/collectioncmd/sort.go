package collectioncmd

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has SORT and SORT_RO, in memory. For large collections see sort_external.go.

var sortCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "sort", Group: "generic", Since: "1.0.0", Arity: -2,
			Flags: "write denyoom", ACL: "set sortedset list dangerous",
			Syntax: "key [BY pattern:pattern#1] [LIMIT (offset:int count:int)] [GET pattern:pattern#1]... " +
				"order=[ASC | DESC] [sorting=ALPHA] [STORE destination:key#2]",
			Keys: spec.Keys{
				spec.Key(1, "RO access"),
				spec.UnknownKeys(nil, "RO access"),
				spec.UnknownKeys(sortDestination, "OW update"),
			},
			Summary: "Order a list, set or sorted set, and maybe store it", Cost: spec.ValueSize,
			CostNote: "LIMIT bounds it if BY leaves a list or sorted set unsorted",
		},
		Class: command.RMW, NeedsAll: true, Replaces: command.LastKey, UndeclaredKeys: sortReadsOtherKeys, Parse: parseSort,
		MultiHandler: sortKey, Event: command.EventNamed("sortstore"), ExternalHandler: sortExternally,
	},
	{
		Spec: spec.Spec{
			Name: "sort_ro", Group: "generic", Since: "7.0.0", Arity: -2,
			Flags: "readonly", ACL: "set sortedset list dangerous",
			Syntax: "key [BY pattern:pattern#1] [LIMIT (offset:int count:int)] [GET pattern:pattern#1]... " +
				"order=[ASC | DESC] [sorting=ALPHA]",
			Keys:    spec.Keys{spec.Key(1, "RO access"), spec.UnknownKeys(nil, "RO access")},
			Summary: "SORT without STORE", Cost: spec.ValueSize,
			CostNote: "LIMIT bounds it if BY leaves a list or sorted set unsorted",
		},
		NeedsAll: true, UndeclaredKeys: sortReadsOtherKeys, Parse: parseSort, MultiHandler: sortKey,
		ExternalHandler: sortExternally,
	},
}

const (
	errSortBy    = command.Fault("ERR BY option of SORT denied in cluster mode.")
	errSortGet   = command.Fault("ERR GET option of SORT denied in cluster mode.")
	errSortScore = command.Fault("ERR One or more scores can't be converted into double")
)

// sortArgs are the parsed arguments of SORT.
type sortArgs struct {
	by          []byte   // the pattern of BY; nil: sort by the elements
	get         [][]byte // the patterns of GET; nil: answer the elements
	from, count int64    // LIMIT; a negative count: no limit
	noSort      bool     // keep the collection's own order
	readsOthers bool     // it has a GET, or a BY that names keys
	alpha, desc bool
	storeAt     int           // the position of the destination key in Args; 0: none
	denied      command.Fault // set if keys of other slots may be read: the error for the cluster view
}

func parseSort(c *command.Call) error {
	o, err := parseSortArgs(c.Args)
	if o.denied != "" && c.Env.Cluster {
		return o.denied
	}
	_, c.Limited = o.slice()
	return err
}

// parseSortArgs parses the arguments of SORT and SORT_RO up to the first error.
func parseSortArgs(args [][]byte) (o sortArgs, err error) {
	o.count = -1
	for i := 2; i < len(args) && err == nil; i++ {
		arg, rest := args[i], args[i+1:]
		switch {
		case command.Is(arg, "ASC"):
			o.desc = false
		case command.Is(arg, "DESC"):
			o.desc = true
		case command.Is(arg, "ALPHA"):
			o.alpha = true
		case len(rest) == 0:
			err = command.ErrSyntax
		case command.Is(arg, "LIMIT") && len(rest) > 1:
			if o.from, err = command.ParseInt(rest[0]); err == nil {
				o.count, err = command.ParseInt(rest[1])
			}
			i += 2
		case command.Is(arg, "STORE") && command.Is(args[0], "SORT"):
			i++
			o.storeAt = i
		case command.Is(arg, "BY"):
			i++
			o.addBy(rest[0], args[1])
		case command.Is(arg, "GET"):
			i++
			o.get, o.readsOthers = append(o.get, rest[0]), true
			if string(rest[0]) != "#" && !staysInSlot(rest[0], args[1]) {
				o.denied = cmp.Or(o.denied, errSortGet)
			}
		default:
			err = command.ErrSyntax
		}
	}
	return o, err
}

// addBy records a BY pattern. A pattern without "*" turns sorting off.
func (o *sortArgs) addBy(pattern, key []byte) {
	if o.by = pattern; !strings.Contains(command.Quote(string(pattern)), "*") {
		o.noSort = true
		return
	}
	if o.readsOthers = true; !staysInSlot(pattern, key) {
		o.denied = cmp.Or(o.denied, errSortBy)
	}
}

// slice returns the part of a list or sorted set that the reply has. ok is false if it depends on all elements.
func (o *sortArgs) slice() (s command.Slice, ok bool) {
	s = command.Slice{Skip: int(min(max(o.from, 0), command.MaxSliced)), Count: command.MaxSliced, Back: o.desc}
	if o.count >= 0 {
		s.Count = int(min(o.count, command.MaxSliced))
	}
	return s, o.noSort && (o.from > 0 || o.count >= 0)
}

// orderSet adapts the arguments to a set, which has no order that could be kept. Redis sorts it
// alphabetically then in scripts and for STORE, and promises no order otherwise.
func (o *sortArgs) orderSet() {
	if o.noSort {
		o.noSort, o.alpha, o.by = false, true, nil
	}
}

// staysInSlot reports whether all keys that a pattern forms are in the hash slot of key: the
// pattern has a hash tag of that slot before its "*".
func staysInSlot(pattern, key []byte) bool {
	fixed, _, _ := bytes.Cut(pattern, []byte("*"))
	_, tag, _ := bytes.Cut(fixed, []byte("{"))
	return bytes.IndexByte(tag, '}') > 0 && ring.Slot(fixed) == ring.Slot(key)
}

// sortKey handles SORT and SORT_RO. While keys of BY or GET are pending it returns nothing, and
// is run again ([command.Lookups]).
func sortKey(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	o, _ := parseSortArgs(c.Args) // validated by Parse
	elements, err := o.elements(s, c.Limited)
	if err != nil || !s.IsReady() || s.Lookups.Pending() {
		return command.Reply{}, err
	}
	var list []command.Reply
	for _, e := range elements {
		if o.get == nil {
			list = append(list, command.Bulk(e))
		}
		for _, pattern := range o.get {
			list = append(list, command.BulkOrNull(lookUpPattern(&s.Lookups, pattern, e)))
		}
	}
	switch {
	case s.Lookups.Pending():
		return command.Reply{}, nil
	case o.storeAt > 0:
		return storeList(s, list)
	}
	return s.Key(0).BoundedReply(command.Array(list...)), nil
}

// elements returns the elements that LIMIT wants, in the order of the reply. isLimited is [command.Call.Limited].
func (o *sortArgs) elements(s *command.MultiKey, isLimited bool) ([][]byte, error) {
	tx := s.Key(0)
	k, ok := tx.Kind()
	switch {
	case !ok:
		return nil, nil
	case k == version.Set:
		o.orderSet()
	case k != version.List && k != version.SortedSet:
		return nil, command.ErrWrongType
	}
	if part, isSlice := o.slice(); isLimited && isSlice {
		return s.Slice(0, part), nil
	} else if isLimited {
		tx.Load(version.Projection{})
	}
	all := sortableElements(tx, k)
	if !o.noSort {
		if err := o.sort(s, all); err != nil {
			return nil, err
		}
	} else if o.desc {
		slices.Reverse(all)
	}
	return o.applyLimit(all), nil
}

// sortableElements returns the elements of a list, set or sorted set, in the collection's
// order.
func sortableElements(tx *command.Tx, k version.Kind) (all [][]byte) {
	if k == version.SortedSet {
		m := tx.View().Members()
		for i := range m.Len() {
			all = append(all, m.At(i).Name)
		}
		return all
	}
	for name, value := range tx.View().All() {
		if k == version.Set {
			value = name
		}
		all = append(all, value)
	}
	return all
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

// storeList replaces the destination by a list of SORT's result. Nulls become empty strings.
func storeList(s *command.MultiKey, list []command.Reply) (command.Reply, error) {
	dst, e, size := s.Key(s.Keys()-1), command.Replacement(version.List, 0), 0
	e.Push = &version.Push{}
	for i := range list {
		e.Push.Values = append(e.Push.Values, list[i].Bytes())
		size += len(list[i].Bytes()) + command.ElementBytes
	}
	return dst.StoreResult(e, len(list), size)
}

// sortItem is an element and its weight.
type sortItem struct {
	element, by []byte
	known       bool // the weight exists
	score       float64
}

func (o *sortArgs) sort(s *command.MultiKey, elements [][]byte) error {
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

// score parses the weight of an item, unless the sort is alphabetic.
func (o *sortArgs) score(w *sortItem) error {
	if !o.alpha && w.known {
		var rounded, ok bool
		if w.score, rounded, ok = command.ParseLooseDouble(w.by); rounded || !ok {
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
	case a.known && b.known: // compared as C strings
		order = cmp.Compare(command.Quote(string(a.by)), command.Quote(string(b.by)))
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

// lookUpPattern resolves a BY or GET pattern for an element: "#" is the element itself, "*" is
// replaced by the element, and a suffix "->field" names a field of a hash.
func lookUpPattern(l *command.Lookups, pattern, element []byte) (value []byte, ok bool) {
	text := command.Quote(string(pattern))
	if text == "#" {
		return element, true
	}
	before, _, ok := strings.Cut(text, "*")
	if !ok {
		return nil, false
	}
	after, field := string(pattern[len(before)+1:]), ""
	if key, name, ok := strings.Cut(after, "->"); ok && command.Quote(name) != "" {
		after, field = key, name
	}
	return l.Get(before+string(element)+after, field)
}

// sortReadsOtherKeys reports whether BY or GET make SORT read keys that it does not name.
func sortReadsOtherKeys(args [][]byte) bool {
	o, _ := parseSortArgs(args)
	return o.readsOthers
}

// sortDestination returns the position of the key after STORE; 0 if there is none.
func sortDestination(args [][]byte) int {
	o, _ := parseSortArgs(args)
	return o.storeAt
}
