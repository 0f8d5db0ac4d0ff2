package strict

import (
	"fmt"
	"strings"
	"testing"
)

func numbered(n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, " p%03d:", i)
	}
	return text.String()[1:]
}

func TestParse(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("x", MaxPrefixBytes)
	for text, want := range map[string]string{
		"":                               "",
		" \t":                            "",
		"stock:  lock:\tstock:":          "lock: stock:",
		"{orders} größe: <b>":            "<b> größe: {orders}",
		longest:                          longest,
		numbered(MaxPrefixes) + " p000:": numbered(MaxPrefixes),
	} {
		if got, err := Parse(text); err != nil || got.String() != want {
			t.Errorf("Parse(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestParseRefusesLikelyMistakes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"lock: stock:*":                       "not patterns such as 'stock:*'",
		"stock:[0-9]":                         "not patterns",
		"stock:,lock:":                        "no commas or quotes",
		`"stock: lock:"`:                      "no commas or quotes",
		"stock:\r\nlock:":                     "printable",
		"stock:\u00a0lock:":                   "printable",
		"stock:\xff":                          "UTF-8",
		numbered(MaxPrefixes + 1):             "more than 64 prefixes",
		strings.Repeat("x", MaxPrefixBytes+1): "the limit is 128",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q): %v; want %q", text, err, want)
		}
	}
}

func TestKeys(t *testing.T) {
	t.Parallel()
	var keys *Keys
	if keys.Any() || keys.Has([]byte("stock:7")) {
		t.Error("nil has strict keys")
	}
	keys = new(Keys)
	prefixes, _ := Parse("stock: lock:")
	keys.Set(prefixes)
	for key, want := range map[string]bool{"stock:7": true, "lock:": true, "stock": false, "Stock:7": false, "a:stock:7": false, "": false} {
		if got := keys.Has([]byte(key)); got != want || !keys.Any() {
			t.Errorf("Has(%q) = %v, and Any() = %v", key, got, keys.Any())
		}
	}
	keys.Set(Prefixes{})
	if keys.Any() || keys.Has([]byte("stock:7")) {
		t.Error("keys are strict after the prefixes were removed")
	}
}
