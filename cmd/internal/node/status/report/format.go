package report

import "fmt"

// Plural returns a number with its noun, as in "1 node" and "2 nodes".
func Plural(n int, noun string) string { return count(n, noun, noun+"s") }

func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
