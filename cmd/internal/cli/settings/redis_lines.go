package settings

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// redisLine is a line of a redis.conf.
type redisLine struct {
	file   string
	number int
	at     string   // FILE:NUMBER
	name   string   // of the parameter, in lower case
	words  []string // its values
}

// value returns the words as CONFIG SET takes them.
func (l redisLine) value() string { return strings.Join(l.words, " ") }

// maxConfigFiles bounds the files that a redis.conf includes, as they may include each other.
const maxConfigFiles = 100

// redisLines reads a redis.conf, and the files that it includes in their place.
type redisLines struct {
	all   []redisLine
	files int
	errs  errorList
}

// errorList collects errors, each with its file and line.
type errorList []error

func (m *errorList) add(at, format string, args ...any) {
	*m = append(*m, fmt.Errorf("%s: "+format, append([]any{at}, args...)...))
}

var (
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// typeset matches what word processors and web pages put in place of blanks and quotes.
	typeset       = regexp.MustCompile(`[\x{a0}“”„]`)
	typesetAdvice = map[string]string{
		"": "it is not in UTF-8: save the file as UTF-8", "\u00a0": "it has a no-break space: write a plain space",
	}
)

func (r *redisLines) read(file string, text []byte) {
	number := 0
	for line := range strings.Lines(lineEnds.Replace(string(text))) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		at := fmt.Sprintf("%s:%d", file, number)
		if found := typeset.FindString(line); found != "" || !utf8.ValidString(line) {
			r.errs.add(at, "%s", cmp.Or(typesetAdvice[found], "write plain quotes in place of "+found))
			continue
		}
		words, ok := proto.SplitLine([]byte(line))
		if !ok {
			r.errs.add(at, "a quote is not closed, or not followed by a space")
			continue
		}
		l := redisLine{file: file, number: number, at: at, name: strings.ToLower(string(words[0]))}
		for _, w := range words[1:] {
			l.words = append(l.words, string(w))
		}
		switch name, _, hasEquals := strings.Cut(l.name, "="); {
		case hasEquals: // what follows may be a password
			r.errs.add(at, "write a space in place of the = after %s", name)
		case len(l.words) == 0:
			r.errs.add(at, "%s has no value", l.name)
		case l.name == "include":
			r.include(l)
		default:
			r.all = append(r.all, l)
		}
	}
}

// include reads the files that a line names, perhaps by a pattern. As in Redis, a pattern may match
// no file, and a relative path begins at the current directory.
func (r *redisLines) include(l redisLine) {
	files := []string{l.value()}
	if strings.ContainsAny(files[0], "*?[") {
		var err error
		if files, err = filepath.Glob(files[0]); err != nil {
			r.errs.add(l.at, "include %s: %w", l.value(), err)
		}
	}
	for _, file := range files {
		if r.files++; r.files > maxConfigFiles {
			if r.files == maxConfigFiles+1 {
				r.errs.add(l.at, "over %d files are included: do they include each other?", maxConfigFiles)
			}
			return
		}
		f, err := os.Open(file)
		if err != nil {
			r.errs.add(l.at, "include: %w", err)
			continue
		}
		text, err := readText(f)
		f.Close()
		if err != nil {
			r.errs.add(file, "%w", err)
			continue
		}
		r.read(file, text)
	}
}
