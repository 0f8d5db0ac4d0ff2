package keys

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

const (
	// maxLinkedKey is the longest key that a link spells out. A URL has no room for every key, so
	// the link to a longer one says where SCAN finds the key.
	maxLinkedKey = 2 << 10
	// maxShownKey is how much of a key a list shows, and a pattern needs to find the key.
	maxShownKey = 200
)

// prefix is the beginning of a string of some Length.
type prefix struct {
	Text   string
	Length int64
}

// IsCut reports whether the string is longer than Text.
func (p prefix) IsCut() bool { return int64(len(p.Text)) < p.Length }

// cutTo returns at most limit bytes of the prefix, and cuts no character in two.
func (p prefix) cutTo(limit int) prefix {
	if p.Text = p.Text[:min(len(p.Text), limit)]; p.IsCut() {
		p.Text = frame.TrimPartialRune(p.Text)
	}
	return p
}

func wholeString(s string) prefix { return prefix{s, int64(len(s))} }

// keyLink is a key in a list.
type keyLink struct {
	Name prefix
	URL  string
}

// linkToKey returns the link to a key's page. If only the beginning of the key is known, the link
// leads to a search for that.
func linkToKey(db uint8, key prefix) keyLink {
	shown := key.cutTo(maxShownKey)
	if key.IsCut() {
		return keyLink{shown, pageURL("keys", db, url.Values{"match": {patternOf(key.Text) + "*"}})}
	}
	return keyLink{shown, pageURL("key", db, url.Values{"name": {key.Text}})}
}

// linkToScannedKey returns the link to a key that SCAN has returned for a cursor.
func linkToScannedKey(db uint8, key, cursor string) keyLink {
	if len(key) <= maxLinkedKey {
		return linkToKey(db, wholeString(key))
	}
	query := url.Values{"prefix": {key[:maxShownKey]}, "sum": {checksumOf(key)}, "scan": {cursor}}
	return keyLink{wholeString(key).cutTo(maxShownKey), pageURL("key", db, query)}
}

// linkedKey returns the key that the parameters of a link name.
func linkedKey(r *frame.Request) (string, error) {
	switch {
	case r.Query.Has("name"):
		return r.Query.Get("name"), nil
	case !r.Query.Has("sum"):
		return "", frame.BadRequest("The URL names no key. Find one under Keys, or add ?name=KEY.")
	}
	s := scan{request: r, pattern: escapeGlob(r.Query.Get("prefix")) + "*", cursor: r.Query.Get("scan")}
	for keys, err := range s.batches() {
		if err != nil {
			return "", err
		}
		for _, key := range keys {
			if checksumOf(key) == r.Query.Get("sum") {
				return key, nil
			}
		}
	}
	return "", frame.BadRequest("This key is too long for a URL, and is no longer where the search has found it. Search again.")
}

func checksumOf(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:sha256.Size/2])
}

// pageURL returns the relative address of a page about a database. It may change query.
func pageURL(page string, db uint8, query url.Values) string {
	if db > 0 {
		query.Set("db", strconv.Itoa(int(db)))
	}
	return page + "?" + query.Encode()
}

// A pattern is a glob, in which a user may write bytes as the console shows them: \xff, \n, \u202e.
// Before any other letter, a backslash is itself, as in App\Models*.

// globCharacters have a meaning in a glob, unless a backslash precedes them.
const globCharacters = `*?[]\`

// escapeGlob returns the glob that matches only s.
func escapeGlob(s string) string {
	var glob []byte
	for _, c := range []byte(s) {
		if strings.IndexByte(globCharacters, c) >= 0 {
			glob = append(glob, '\\')
		}
		glob = append(glob, c)
	}
	return string(glob)
}

// patternOf returns the pattern that matches only s.
func patternOf(s string) string {
	return strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`, "]", `\]`).Replace(frame.Escape(s))
}

// parsePattern returns the glob for a pattern. If the pattern has no wildcard, exact is set, and
// key is the only key that it matches.
func parsePattern(pattern string) (glob, key string, exact bool) {
	var globs, keys strings.Builder
	exact = true
	for pattern != "" {
		literal, rest, escaped := cutEscape(pattern)
		if escaped {
			globs.WriteString(escapeGlob(literal))
		} else {
			globs.WriteString(literal)
			exact = exact && !strings.Contains("*?[", literal)
		}
		keys.WriteString(literal)
		pattern = rest
	}
	return globs.String(), keys.String(), exact
}

// cutEscape returns the bytes that the beginning of a pattern stands for.
func cutEscape(pattern string) (literal, rest string, escaped bool) {
	if pattern[0] != '\\' || len(pattern) == 1 {
		return pattern[:1], pattern[1:], false
	}
	c, isRune, rest, err := strconv.UnquoteChar(pattern, '"')
	switch next, _ := utf8.DecodeRuneInString(pattern[1:]); {
	case err != nil && unicode.IsLetter(next):
		return pattern[:1], pattern[1:], true
	case err != nil:
		return pattern[1:2], pattern[2:], true
	case isRune:
		return string(c), rest, true
	}
	return string([]byte{byte(c)}), rest, true
}
