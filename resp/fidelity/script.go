package fidelity

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Script is a list of commands that are sent to both servers.
type Script struct {
	File string // the base name
	Line int    // where its first command is
	Needs
	Steps []Step
	// Ignore is the beginning of pushes that are not compared, as their place among the replies is open; nil: none.
	Ignore []byte
	// IgnoresLag leaves out a group's lag and entries-read, which Redis 7.0 miscounts after a trim or a delete.
	// It is for random scripts on that server.
	IgnoresLag bool
}

// Needs tells how the servers have to be configured for a file's scripts.
type Needs struct {
	Password string  // that clients have to give; "": none
	Cluster  bool    // the server is the only member of a Redis Cluster
	Alone    bool    // the server is alone, and no cluster that acts as one server
	Server   Release // to compare with
	Dump     string  // the content of an RDB file that the server loads; "": none
}

// Step is one line of a script.
type Step struct {
	Line    int
	Text    string   // the line as it is written
	Args    [][]byte // nil: send nothing, only read a reply
	Conn    string   // the connection's name; "": the script is a pipeline on one connection
	Waits   bool     // the command's reply is read by a later step
	Differs string   // why the reply may differ; "": it may not
	Near    bool     // numbers may differ a little
	Groups  int      // the reply's elements may be in any order, so many at a time; 0: they may not
}

// String returns the script's name for tests, such as strings:12.
func (s *Script) String() string { return fmt.Sprintf("%s:%d", s.File, s.Line) }

// Load reads every file of a directory.
func Load(dir string) ([]Script, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var all []Script
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		scripts, err := Parse(f.Name(), string(text))
		if err != nil {
			return nil, err
		}
		all = append(all, scripts...)
	}
	return all, nil
}

// Parse reads the scripts of one file.
func Parse(file, text string) (all []Script, err error) {
	var needs Needs
	differs := ""
	var cur Script
	end := func() {
		if len(cur.Steps) > 0 {
			all = append(all, cur)
		}
		cur = Script{}
	}
	for i, line := range strings.Split(text, "\n") {
		if strings.HasPrefix(line, "#") {
			if reason, ok := strings.CutPrefix(line, "#~ "); ok {
				differs = reason
			}
			if need, ok := strings.CutPrefix(line, "#! requirepass "); ok {
				needs.Password = need
			}
			if release, ok := strings.CutPrefix(line, "#! server "); ok {
				if needs.Server, err = parseRelease(release); err != nil {
					return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
				}
			}
			needs.Cluster = needs.Cluster || line == "#! cluster"
			needs.Alone = needs.Alone || line == "#! alone"
			continue
		}
		if line == "" {
			end()
			continue
		}
		step, err := parseStep(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
		}
		step.Line, step.Differs = i+1, differs
		if len(cur.Steps) == 0 {
			cur = Script{File: file, Line: i + 1, Needs: needs}
		} else if (cur.Steps[0].Conn == "") != (step.Conn == "") {
			return nil, fmt.Errorf("%s:%d: a script has either connections or none", file, i+1)
		}
		cur.Steps, differs = append(cur.Steps, step), ""
	}
	end()
	return all, nil
}

func parseStep(line string) (s Step, err error) {
	s.Text = line
	line, s.Near = strings.CutPrefix(line, "~ ")
	for n, mark := range [...]string{1: "%1 ", 2: "%2 "} {
		if rest, ok := strings.CutPrefix(line, mark); ok && n > 0 {
			line, s.Groups = rest, n
		}
	}
	if rest, ok := strings.CutPrefix(line, "@"); ok {
		if s.Conn, line, ok = strings.Cut(rest, " "); !ok || s.Conn == "" {
			return s, fmt.Errorf("%q: no command after the connection", line)
		}
		if line == "<" {
			return s, nil
		}
		line, s.Waits = strings.CutPrefix(line, "> ")
	}
	if s.Args, err = split(line); err == nil && len(s.Args) == 0 {
		err = fmt.Errorf("no command")
	}
	return s, err
}

// split cuts a line into words.
func split(line string) (words [][]byte, err error) {
	for line = strings.TrimLeft(line, " "); line != ""; line = strings.TrimLeft(line, " ") {
		word := ""
		if line[0] == '"' {
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				return nil, fmt.Errorf("%q: %w", line, err)
			}
			if word, err = strconv.Unquote(quoted); err != nil {
				return nil, fmt.Errorf("%q: %w", quoted, err)
			}
			line = line[len(quoted):]
		} else {
			word, line, _ = strings.Cut(line, " ")
		}
		if word, err = repeat(word); err != nil {
			return nil, err
		}
		words = append(words, []byte(word))
	}
	return words, nil
}

// repeat replaces {text*n} in a word by n times the text.
func repeat(word string) (string, error) {
	before, rest, ok := strings.Cut(word, "{")
	inner, after, closed := strings.Cut(rest, "}")
	star := strings.LastIndexByte(inner, '*')
	if !ok || !closed || star < 0 {
		return word, nil // braces without * are a hash tag
	}
	n, err := strconv.Atoi(inner[star+1:])
	if err != nil || n < 0 || n*star > 1<<30 {
		return "", fmt.Errorf("%q: not a number of repetitions", word)
	}
	after, err = repeat(after)
	return before + strings.Repeat(inner[:star], n) + after, err
}
