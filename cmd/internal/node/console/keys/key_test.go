package keys

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// fixedReply answers every command alike.
type fixedReply struct{ reply any }

func (f fixedReply) Run(context.Context, uint8, [][]byte) []byte {
	return proto.AppendValue(nil, f.reply, proto.RESP2)
}

func (fixedReply) Allows([][]byte) bool { return true }

// wantOnPage renders a page from a reply, and looks for some HTML in it.
func wantOnPage(t *testing.T, path string, reply any, want string) {
	t.Helper()
	pages := Pages()
	p := pages[slices.IndexFunc(pages, func(p frame.Page) bool { return p.Path == path })]
	data, err := p.Load(&frame.Request{Context: t.Context(), Query: url.Values{"name": {"k"}}, Client: fixedReply{reply}, Databases: 1})
	var html strings.Builder
	if err == nil {
		err = p.Template.Execute(&html, data)
	}
	if err != nil || !strings.Contains(html.String(), want) {
		t.Errorf("%q is missing (error: %v) from\n%s", want, err, &html)
	}
}

func TestKeyPageShowsAnyExpiry(t *testing.T) {
	t.Parallel()
	const day int64 = 24 * 3600 * 1000
	for pttl, want := range map[int64]string{-1: "never", 1500: "in 1.5 s", 400 * day: "in 400 days", 300 * 365 * day: "in 300 years"} {
		wantOnPage(t, "/key", proto.Map{"type", "string", "pttl", pttl}, "<dd>"+want+"</dd>")
	}
}

func TestKeyPageShowsTheUnitOfALength(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		typ    string
		length int
		unit   string
	}{{"string", 1, "byte"}, {"string", 2, "bytes"}, {"stream", 1, "entry"}, {"stream", 2, "entries"}, {"zset", 1, "member"}} {
		wantOnPage(t, "/key", proto.Map{"type", c.typ, "page", proto.Map{"type", c.typ, "length", c.length}}, ">"+c.unit+"</span></dd>")
	}
}

func TestRankingsSayWhyANodeIsLeftOut(t *testing.T) {
	t.Parallel()
	reply := proto.Map{"unanswered", []string{"n2", "n3"}}
	for _, path := range []string{"/hot", "/largest"} {
		wantOnPage(t, path, reply, "No answer from n2, n3.")
	}
}

func TestSearchShowsItsProgress(t *testing.T) {
	t.Parallel()
	// Slot 4096, at its start and inside it.
	for _, cursor := range []string{"4096", "17592186144416"} {
		wantOnPage(t, "/keys", []any{cursor, []string{}}, "25% searched")
	}
}
