package report

import (
	"strconv"

	"github.com/dustin/go-humanize/english"
)

// Plural returns a number with its noun, as in "1 node" and "2 nodes". The number has no commas, like
// all others in the status.
func Plural(n int, noun string) string {
	return strconv.Itoa(n) + " " + english.PluralWord(n, noun, "")
}
