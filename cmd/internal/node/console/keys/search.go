package keys

import (
	"cmp"
	"errors"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/resp/handlers"
	"github.com/dynaring/dynaring/ring"
)

// A search ends when it has found a page of keys, has looked at about maxScannedKeys, or has taken
// maxScanTime. The user may then go on.
const (
	keysPerPage    = 100
	maxScannedKeys = 50_000
	maxScanTime    = 2 * time.Second
	// maxScanCount is the largest COUNT. A scan works up to it while it finds nothing.
	maxScanCount = 2000
)

var errScanReply = errors.New("the reply of SCAN is not a cursor and keys")

// scan is a SCAN with a bounded effort.
type scan struct {
	request      *frame.Request
	pattern, typ string // "": any
	siblings     int    // that a string must have at least; 0: any key
	cursor       string // of the current batch; afterwards where to go on, or "0" at the end
}

// batches yields the keys that the user may read, one reply of SCAN at a time.
func (s *scan) batches() iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		s.cursor = cmp.Or(s.cursor, "0")
		if _, err := strconv.ParseUint(s.cursor, 10, 64); err != nil {
			yield(nil, frame.BadRequest("The cursor must be a number. Search again."))
			return
		}
		began, count := time.Now(), keysPerPage
		for scanned := 0; scanned < maxScannedKeys && time.Since(began) < maxScanTime; {
			next, keys, err := s.fetchBatch(count)
			more := yield(keys, err)
			if s.cursor = next; !more || err != nil || next == "0" {
				return
			}
			if scanned += count; len(keys) < keysPerPage/4 {
				count = min(2*count, maxScanCount)
			}
		}
	}
}

// fetchBatch runs one SCAN. As in Redis, SCAN itself ignores a user's rights on keys.
func (s *scan) fetchBatch(count int) (next string, keys []string, err error) {
	args := []string{"SCAN", s.cursor, "MATCH", cmp.Or(s.pattern, "*"), "COUNT", strconv.Itoa(count)}
	if s.typ != "" {
		args = append(args, "TYPE", s.typ)
	}
	if s.siblings > 0 {
		args = append(args, "SIBLINGS", strconv.Itoa(s.siblings))
	}
	reply, err := s.request.Do(args...)
	if err != nil {
		return "", nil, err
	}
	parts, _ := reply.([]any)
	if len(parts) != 2 {
		return "", nil, errScanReply
	}
	next, _ = parts[0].(string)
	found, _ := parts[1].([]any)
	for _, item := range found {
		if key, ok := item.(string); ok && mayRead(s.request, key) {
			keys = append(keys, key)
		}
	}
	return next, keys, nil
}

func mayRead(r *frame.Request, key string) bool {
	return r.Check("DPEEK", key) == nil || r.Check("GET", key) == nil
}

// searchPage is the data of search.html.
type searchPage struct {
	Match, Type   string
	Types         []string
	Siblings      int // that a string must have at least; 0: any key
	DB, Databases int

	HasFailed bool // then the page has only its form
	Found     []foundKey
	// Missing is the key that a pattern without wildcards names, if there is no such key. Wider is
	// then the search for keys that contain it.
	Missing *keyLink
	Wider   string
	Doubt   *finding // why Missing may exist all the same
	// First and Next are the addresses of the first and the next part of the search, if there are any.
	First, Next string
	Percent     int // of the slots, those before Next
}

type foundKey struct {
	keyLink
	Slot uint16
}

func loadSearch(r *frame.Request) (any, error) {
	if err := selectDatabase(r); err != nil {
		return nil, err
	}
	p := &searchPage{Match: r.Query.Get("match"), Type: r.Query.Get("type"), DB: int(r.DB), Databases: r.Databases}
	for _, t := range datatype.All {
		p.Types = append(p.Types, t.Kind.String())
	}
	if p.Type != "" && !slices.Contains(p.Types, p.Type) {
		return nil, frame.BadRequest("The type must be one of " + strings.Join(p.Types, ", ") + ".")
	}
	if text := r.Query.Get("siblings"); text != "" {
		var err error
		if p.Siblings, err = strconv.Atoi(text); err != nil || p.Siblings < 1 {
			return nil, frame.BadRequest("The number of siblings must be 1 or more. Leave it empty to find all keys.")
		}
	}
	if err := p.search(r); err != nil {
		p.HasFailed = true
		return p, frame.Incomplete{Cause: err}
	}
	return p, nil
}

// search takes the user's text both for a key's name and for a pattern, as a name may have brackets or backslashes.
// A pattern without wildcards needs no scan.
func (p *searchPage) search(r *frame.Request) error {
	glob, key, exact := parsePattern(p.Match)
	mayLookUp := func(key string) bool { return p.Match != "" && r.Check("DPEEK", key) == nil }
	var names []string
	if mayLookUp(p.Match) {
		names = append(names, p.Match)
	}
	if exact = exact && mayLookUp(key); exact && key != p.Match {
		names = append(names, key)
	}
	if r.Query.Get("cursor") == "" || exact {
		for _, name := range names {
			if err := p.findKey(r, name); err != nil {
				return err
			}
		}
	}
	if !exact {
		return p.findMatches(r, glob, names)
	}
	if len(p.Found) == 0 {
		p.Missing, p.Wider = new(linkToKey(r.DB, wholeString(key))), p.searchURL("*"+patternOf(key)+"*", "")
	}
	return nil
}

// findKey looks one key up.
func (p *searchPage) findKey(r *frame.Request, key string) error {
	reply, err := r.Record("DPEEK", key)
	if err != nil {
		return err
	}
	switch found := newKeyPage(key, r.DB, reply, url.Values{}); found.Type {
	case typeNone:
		p.Doubt = cmp.Or(p.Doubt, findDoubt(found))
	case cmp.Or(p.Type, found.Type):
		if found.liveSiblings() >= p.Siblings {
			p.Found = append(p.Found, foundKey{linkToKey(r.DB, wholeString(key)), ring.Slot([]byte(key))})
		}
	}
	return nil
}

// findMatches scans from the request's cursor on. It leaves out the keys that the search's first page has looked up.
func (p *searchPage) findMatches(r *frame.Request, glob string, lookedUp []string) error {
	s := scan{request: r, pattern: glob, typ: p.Type, siblings: p.Siblings, cursor: r.Query.Get("cursor")}
	if s.cursor != "" {
		p.First = p.searchURL(p.Match, "")
	}
	for keys, err := range s.batches() {
		if err != nil {
			return err
		}
		for _, key := range keys {
			if !slices.Contains(lookedUp, key) {
				p.Found = append(p.Found, foundKey{linkToScannedKey(r.DB, key, s.cursor), ring.Slot([]byte(key))})
			}
		}
		if len(p.Found) >= keysPerPage {
			break
		}
	}
	if cursor, _ := strconv.ParseUint(s.cursor, 10, 64); cursor != 0 {
		p.Next, p.Percent = p.searchURL(p.Match, s.cursor), 100*int(handlers.CursorSlot(cursor))/ring.Slots
	}
	slices.SortFunc(p.Found, func(a, b foundKey) int { return strings.Compare(a.Name.Text, b.Name.Text) })
	return nil
}

func (p *searchPage) searchURL(match, cursor string) string {
	query := url.Values{"match": {match}}
	if p.Type != "" {
		query.Set("type", p.Type)
	}
	if p.Siblings > 0 {
		query.Set("siblings", strconv.Itoa(p.Siblings))
	}
	if cursor != "" {
		query.Set("cursor", cursor)
	}
	return pageURL("keys", uint8(p.DB), query)
}
