package keys

import (
	"net/url"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// valuePage is a page of a value, as one node holds it.
type valuePage struct {
	Node, Version string // Version is set if the user has chosen one
	InHint        bool
	Type          string
	// The page has the bytes or elements From to To, counted from 1, of Length.
	From, To, Length int64
	Text             string // of a string
	Elements         []element
	First, Next      string // the addresses of these pages, if there are any
}

// element is a row of a collection.
type element struct {
	Index   int64  // from 0
	Label   string // a score, or the ID of a stream's entry
	Strings []prefix
	Omitted int64  // the number of further strings
	Expires string // of a hash's field; "": it has no expiry of its own
}

// Pairs returns the names and values of a stream's entry.
func (e element) Pairs() [][]prefix { return slices.Collect(slices.Chunk(e.Strings, 2)) }

// newValuePage reads the page in a reply of DPEEK. query is that of the key's page.
func newValuePage(record report.Record, query url.Values) *valuePage {
	if record == nil {
		return nil
	}
	from := record.Number("from")
	p := &valuePage{
		Node: record.Text("node"), Version: query.Get("version"), InHint: record.Number("in-hint") > 0,
		Type: record.Text("type"), From: from + 1, Length: record.Number("length"), Text: record.Text("value"),
	}
	for i, el := range record.Records("elements") {
		e := element{Index: from + int64(i), Label: el.Text("label"), Omitted: el.Number("omitted")}
		if ttl := el.Number("pttl"); ttl > 0 {
			e.Expires = describeExpiry(ttl)
		}
		for _, s := range el.Records("strings") {
			e.Strings = append(e.Strings, prefix{s.Text("value"), s.Number("length")})
		}
		p.Elements = append(p.Elements, e)
	}
	p.To = from + int64(len(p.Text)+len(p.Elements))

	choice := url.Values{"node": {query.Get("node")}, "version": {p.Version}}
	if query.Get("cursor") != "" {
		p.First = valueURL(query, choice)
	}
	if next := record.Text("next"); next != "" {
		choice.Set("cursor", next)
		p.Next = valueURL(query, choice)
	}
	return p
}
