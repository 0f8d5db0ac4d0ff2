package settings

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dynaring/dynaring/resp/admin"
)

// rewriteRedis returns a redis.conf with the given parameter values. A changed parameter
// replaces its last line, or is appended if a later include might override that line. A
// parameter that a redis-server would refuse is not added: the cluster keeps those anyway.
func rewriteRedis(file string, old []byte, set []admin.Parameter) ([]byte, error) {
	now, err := readRedisConf(file, old, nil)
	if err != nil {
		return nil, err
	}
	lines := bytes.SplitAfter(old, []byte("\n"))
	if last := len(lines) - 1; len(lines[last]) == 0 {
		lines = lines[:last]
	} else {
		lines[last] = append(bytes.Clone(lines[last]), '\n')
	}
	for _, p := range set {
		inFile := now.last[p.Name].at != ""
		if inFile && now.draft.Value(p.Name) == p.Value || !inFile && !admin.IsKnownToRedis(p.Name) {
			continue
		}
		place := -1
		for i, line := range lines {
			word, _, _ := strings.Cut(strings.TrimSpace(strings.ReplaceAll(string(line), "\t", " ")), " ")
			word = strings.ToLower(word)
			if name, _ := now.draft.Find(word); name == p.Name {
				lines[i], place = nil, i
			} else if word == "include" {
				place = -1
			}
		}
		value := quoteWord(p.Value)
		if p.Value != "" && slices.Contains(severalWords, p.Name) {
			value = p.Value
		}
		line := []byte(p.Name + " " + value + "\n")
		if place < 0 {
			lines = append(lines, line)
		} else {
			lines[place] = line
		}
	}
	return bytes.Join(lines, nil), nil
}

// severalWords are the parameters whose values are lists of words, which must not be quoted as
// one.
var severalWords = []string{"client-output-buffer-limit", "latency-tracking-info-percentiles", "oom-score-adj-values", "save"}

var needsNoQuotes = regexp.MustCompile(`^[\w.:/*-]+$`)

// quoteWord returns a value as one word of a redis.conf.
func quoteWord(value string) string {
	if needsNoQuotes.MatchString(value) {
		return value
	}
	readable := utf8.ValidString(value) && !typeset.MatchString(value)
	quoted := []byte{'"'}
	for _, c := range []byte(value) {
		switch {
		case c == '"' || c == '\\':
			quoted = append(quoted, '\\', c)
		case c < ' ', c >= utf8.RuneSelf && !readable:
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		default:
			quoted = append(quoted, c)
		}
	}
	return string(append(quoted, '"'))
}
