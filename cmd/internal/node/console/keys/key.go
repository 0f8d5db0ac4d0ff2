package keys

import (
	"errors"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

const (
	typeNone   = "none" // of a key that does not exist
	typeString = "string"

	// maxShownName is how much of its key a key's page shows.
	maxShownName = 512
)

// keyPage is the data of key.html.
type keyPage struct {
	Name     prefix
	DB       uint8
	Slot     int64
	Type     string
	Expires  string
	Bytes    int64 // of the largest copy
	Findings []finding

	Replicas   []replica // the owners, and the fallbacks that hold something
	Fallbacks  []replica // the other fallbacks, in order
	Versions   []keyVersion
	Increments []increments
	Value      *valuePage // nil: no node has sent it
}

// replica is a node of the preference list.
type replica struct {
	Name, Zone, Role string
	Place            int // in the list, from 1
	Down             bool
	Copy             string // current, behind, none or unknown
	Dots             []string
	HintsFor         []string
	HintedDots       []string
	HasHints         bool
	URL              string // of the page with this node's value; "": it has none
}

// IsOwner reports whether reads and writes count on the node.
func (r replica) IsOwner() bool { return r.Role == "owner" }

// liveSiblings returns how many values DGET shows of a string; 0 for any other type.
func (p *keyPage) liveSiblings() (n int) {
	if p.Type != typeString {
		return 0
	}
	for _, v := range p.Versions {
		if v.Type == typeString && v.State != "superseded" {
			n++
		}
	}
	return max(n, 1) // increments may have outlived all versions
}

// ownersByCopy returns the names of the owners by the state of their copies, and how many owners there are.
func (p *keyPage) ownersByCopy() (byCopy map[string][]string, owners int) {
	byCopy = map[string][]string{}
	for _, r := range p.Replicas {
		if r.IsOwner() {
			byCopy[r.Copy] = append(byCopy[r.Copy], r.Name)
			owners++
		}
	}
	return byCopy, owners
}

// keyVersion is a version that some replica holds.
type keyVersion struct {
	Dot, State, Type string
	Clock            []string
	Time             time.Time
	IsIncremented    bool // its value includes later increments, which have no time
	Holders          []string
	Value            prefix // with a negative length: it has none, or no node has sent it
	URL              string // of the page with its whole value
}

// increments are what one node has added to a counter.
type increments struct {
	Node       string
	Count, Sum int64
}

func loadKey(r *frame.Request) (any, error) {
	if err := selectDatabase(r); err != nil {
		return nil, err
	}
	key, err := linkedKey(r)
	if err != nil {
		return nil, err
	}
	reply, err := r.Record("DPEEK", key, "NODE", r.Query.Get("node"), "VERSION", r.Query.Get("version"), "CURSOR", r.Query.Get("cursor"))
	if err != nil {
		return nil, explainPeekError(err)
	}
	return newKeyPage(key, r.DB, reply, r.Query), nil
}

// explainPeekError blames the address for an option that DPEEK has refused.
func explainPeekError(err error) error {
	if refusal, ok := errors.AsType[frame.ReplyError](err); ok && refusal.Code() == "ERR" {
		return frame.BadRequest("This URL does not lead to a page of the key (" + frame.Text(string(refusal)) + "). Open it again from Keys.")
	}
	return err
}

// newKeyPage returns the page for a reply of DPEEK. query is the page's own.
func newKeyPage(key string, db uint8, reply report.Record, query url.Values) *keyPage {
	p := &keyPage{
		Name: wholeString(key).cutTo(maxShownName), DB: db, Slot: reply.Number("slot"), Type: reply.Text("type"),
		Expires: describeExpiry(reply.Number("pttl")), Value: newValuePage(reply.Record("page"), query),
	}
	for i, node := range reply.Records("replicas") {
		p.Bytes = max(p.Bytes, node.Number("bytes"))
		if r := newReplica(i+1, node, query); r.Role != "fallback" || r.URL != "" || r.HasHints {
			p.Replicas = append(p.Replicas, r)
		} else {
			p.Fallbacks = append(p.Fallbacks, r)
		}
	}
	for _, v := range reply.Records("versions") {
		p.Versions = append(p.Versions, newVersion(v, p.Replicas, query))
	}
	for _, c := range reply.Records("increments") {
		sum, _ := c.Value("sum").(int64)
		p.Increments = append(p.Increments, increments{c.Text("node"), c.Number("count"), sum})
	}
	p.Findings = findingsOf(p)
	return p
}

// describeExpiry says when a key expires. The TTL stays in milliseconds, because a time.Duration
// overflows at 292 years.
func describeExpiry(millis int64) string {
	const year = int64(365 * 24 * time.Hour / time.Millisecond)
	switch {
	case millis <= 0:
		return "never"
	case millis >= 10*year:
		return "in " + frame.Count((millis-year/2)/year+1) + " years"
	}
	return "in " + frame.Duration(time.Duration(millis)*time.Millisecond)
}

func newReplica(place int, node report.Record, query url.Values) replica {
	r := replica{
		Name: node.Text("name"), Zone: node.Text("zone"), Role: node.Text("role"), Place: place,
		Down: node.Text("state") == "down", Copy: node.Text("copy"), Dots: node.Texts("versions"),
		HasHints: node.Number("hints") > 0, HintsFor: node.Texts("hints-for"), HintedDots: node.Texts("hinted-versions"),
	}
	if r.Copy == "current" || r.Copy == "behind" || r.HasHints {
		r.URL = valueURL(query, url.Values{"node": {r.Name}})
	}
	return r
}

func newVersion(record report.Record, replicas []replica, query url.Values) keyVersion {
	length, _ := record.Value("length").(int64)
	v := keyVersion{
		Dot: record.Text("dot"), State: record.Text("state"), Type: record.Text("type"), Clock: record.Texts("clock"),
		Time: time.UnixMilli(record.Number("time")), Value: prefix{record.Text("value"), length},
		IsIncremented: record.Number("incremented") > 0,
	}
	if v.Type == typeString {
		v.URL = valueURL(query, url.Values{"version": {v.Dot}})
	}
	for _, r := range replicas {
		if slices.Contains(r.Dots, v.Dot) {
			v.Holders = append(v.Holders, r.Name)
		} else if slices.Contains(r.HintedDots, v.Dot) {
			v.Holders = append(v.Holders, r.Name+" (hint)")
		}
	}
	return v
}

// valueURL returns the address of the same key as query, with another choice of node, version and
// cursor.
func valueURL(query, choice url.Values) string {
	all := maps.Clone(query)
	for _, option := range []string{"node", "version", "cursor"} {
		if all.Del(option); choice.Get(option) != "" {
			all.Set(option, choice.Get(option))
		}
	}
	return "key?" + all.Encode() + "#value"
}
