package browser

import (
	"net/url"
	"slices"
	"strings"
	"testing"
)

// A search finds a name as it is written, beside the keys that match it as a pattern.
func TestSearchTriesTheLiteralName(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, "")[0]
	n.do("MSET", `App\Models\User`, 1, "user[1]", 1, "user1", 1, "a*", 1, "ab", 1, `c:\new`, 1, "\xff", 1)
	b := openBrowser(t, n)
	for match, want := range map[string][]string{
		`App\Models\User`: {`App\Models\User`}, `App\Models*`: {`App\Models\User`}, `c:\new`: {`c:\new`}, `\xff`: {`\xff`},
		"user[1]": {"user1", "user[1]"}, "a*": {"a*", "ab"}, `a\*`: {"a*"},
	} {
		b.open("keys?match="+url.QueryEscape(match), "in database 0")
		if got := b.properties("#found li bdi", "textContent"); !slices.Equal(got, want) {
			t.Errorf("%s finds %q, want %q", match, got, want)
		}
	}
	b.open("keys?db=2&match=user1", "There is no key of exactly this name in database 2")
}

func TestSearchFindsSiblings(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, "")[0]
	n.do("HSET", "user", "name", "ann")
	for _, key := range []string{"cart:1", "cart:2", "cart:2", "cart:3", "cart:3", "cart:3"} {
		n.do("DPUT", key, "milk")
	}
	n.do("DPUT", "cart:1", "expired", "PXAT", 1)
	b := openBrowser(t, n)
	b.open("keys", "4 keys")
	b.tabTo("input[name=siblings]")
	b.press("2")
	b.submit()
	b.waitFor("#found", "2 keys", "cart:2", "cart:3")
	if got := b.properties("input[name=siblings]", "value"); !slices.Equal(got, []string{"2"}) {
		t.Errorf("after the search, the form asks for %q siblings", got)
	}
	b.open("keys?siblings=3&match=cart:3", "1 key", "cart:3")
	b.open("keys?siblings=2&match=cart:1", "There is no key of exactly this name with 2 or more siblings")
	b.open("keys?siblings=1&match=user", "There is no key of exactly this name")
	b.open("keys?siblings=4", "No key that you may read matches")
}

// selectedText returns what a user copies after selecting an element.
func (b *tab) selectedText(selector string) string {
	b.t.Helper()
	return b.properties(selector, `ownerDocument && (getSelection().selectAllChildren(e), getSelection().toString())`)[0]
}

// What a user copies of a text is the value. Other bytes are escaped, and the page says so.
func TestCopiedTextIsTheValue(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, "")[0]
	b := openBrowser(t, n)
	for _, value := range []string{`{"msg":"say \"hi\""}`, "全角\u3000空白 👩\u200d💻", "\n\tone  two\nthree", `\xff`} {
		n.do("SET", "string", value)
		n.do("HSET", "hash", "field", value)
		for key, selector := range map[string]string{"string": "#value pre", "hash": "#value td + td bdi"} {
			b.open(keyPage(key), "Value")
			if got := b.selectedText(selector); got != value || len(b.properties("#value .note", "textContent")) > 0 {
				t.Errorf("%q is copied from a %s as %q, or has a note", value, key, got)
			}
		}
	}
	n.do("SET", "string", "\xff\\")
	b.open(keyPage("string"), "Value")
	b.waitFor("#value pre", `\xff\\`)
	b.waitFor("#value .note", "escaped")
}

// A long name is cut between two characters, on every page.
func TestLongNamesAreCutBetweenCharacters(t *testing.T) {
	t.Parallel()
	n, key := startCluster(t, 1, "")[0], strings.Repeat("鍵", 400)
	n.do("CONFIG", "SET", "slowlog-log-slower-than", 0)
	n.do("SET", key, strings.Repeat("x", 100_000))
	n.do("CONFIG", "SET", "slowlog-log-slower-than", -1)
	b := openBrowser(t, n)
	for _, address := range []string{"keys", keyPage(key), "hot", "largest", "slow"} {
		b.openAfter(func() { n.heatKeys(key) }, address, "鍵鍵鍵")
		if text := b.properties("main", "textContent")[0]; strings.Contains(text, `鍵\x`) {
			t.Errorf("/%.20s has a part of a character: %s", address, text)
		}
	}
}

// A field's expiry is shown. A counter's version is older than its increments, and the page says so.
func TestTimesOfAKey(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, "")[0]
	b := openBrowser(t, n)
	n.do("HSET", "session", "token", "secret", "user", "ada")
	n.do("HEXPIRE", "session", 10*24*3600, "FIELDS", 1, "token")
	b.open(keyPage("session"), "token")
	if got := b.properties("#value td:has(.note)", "textContent"); !slices.Equal(got, []string{"tokenexpires in 10 days"}) {
		t.Errorf("the fields with an expiry are %q", got)
	}

	n.do("INCR", "visits")
	b.open(keyPage("visits"), "incremented since", "last write is not known")
	n.do("SET", "visits", "4711")
	b.open(keyPage("visits"), "4711")
	b.wantNoText("incremented since")
}
