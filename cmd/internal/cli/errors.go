package cli

import (
	"regexp"
	"strings"

	"github.com/agnivade/levenshtein"
)

// rewordings replace the texts of libraries. Errors about bad values are made to begin with the
// flag, variable or line as the user wrote it.
var rewordings = []struct {
	pattern *regexp.Regexp
	better  string
}{
	{regexp.MustCompile(`invalid value ("(?s:.*)") for flag -([\w-]+): `), "--$2 $1: "},
	{regexp.MustCompile(`error setting flag "[\w-]+" from environment variable "(\w+)": `), "$1: "},
	{regexp.MustCompile(`error setting flag "([\w-]+)" from config file: `), "$1: "},
	{regexp.MustCompile(`(?m): parse error$`), ": this flag takes another kind of value, such as true or false, a number, or 5s: see --help"},
	{regexp.MustCompile(`config file flag (".*") not defined in flag set`), "there is no flag $1"},
	{regexp.MustCompile(`^open (.*): no such file or directory$`), "there is no file $1"},
	{regexp.MustCompile(`^open (.*): permission denied$`), "this user may not read $1: start as its owner, or as root"},
	{regexp.MustCompile(`(?i)((?:"|--)\w*rediss?://)(?s:.*)@`), "$1…@"}, // a URL in the wrong place, with a password
}

// Explain returns the text of an error for a person at a terminal. Every line of a joined
// error is on its own, and prefixes of the flag libraries are left out.
func Explain(err error) string {
	text := err.Error()
	for _, noise := range []string{"error parsing commandline arguments: ", "error parsing environment variables: "} {
		text = strings.TrimPrefix(text, noise)
	}
	text = strings.Replace(text, "flag provided but not defined: -", "there is no flag --", 1)
	for _, w := range rewordings {
		text = w.pattern.ReplaceAllString(text, w.better)
	}
	if lines := strings.Split(text, "\n"); len(lines) > 1 {
		return "several things are wrong:\n  " + strings.Join(lines, "\n  ")
	}
	return text
}

// maxTypos is the largest edit distance at which a name is suggested.
const maxTypos = 2

// Suggest returns ": did you mean …?" with the closest of names, prefixed with before; "" if
// none is close.
func Suggest(name string, names []string, before string) string {
	meant, typos := "", maxTypos+1
	for _, other := range names {
		if n := levenshtein.ComputeDistance(name, other); n < typos {
			meant, typos = other, n
		}
	}
	if meant == "" {
		return ""
	}
	return ": did you mean " + before + meant + "?"
}
