package lua

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// Flags are what a script or function declares about itself.
type Flags struct {
	Names []string // of the flags, as in flagNames
	// Declared says that the script has a line #!lua. Without one it may do everything.
	Declared bool
}

// Has reports whether a flag is set, such as no-writes.
func (f *Flags) Has(name string) bool { return slices.Contains(f.Names, name) }

var flagNames = []string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

func (f *Flags) add(name string) bool {
	if !slices.Contains(flagNames, name) {
		return false
	}
	if !f.Has(name) {
		f.Names = append(f.Names, name)
		slices.SortFunc(f.Names, func(a, b string) int { return slices.Index(flagNames, a) - slices.Index(flagNames, b) })
	}
	return true
}

// scriptHeader reads the line #!lua of a script, and returns the text without it. The line end
// stays, so that errors name the right lines.
func (f *Flags) scriptHeader(text string) (body string, err error) {
	if !strings.HasPrefix(text, "#!") {
		return text, nil
	}
	end := strings.IndexByte(text, '\n')
	if end < 0 {
		return "", Fault("ERR Invalid script shebang")
	}
	words := headerWords(text[:end])
	if words == nil {
		return "", Fault("ERR Invalid engine in script shebang")
	}
	if words[0] != "#!lua" {
		return "", Fault("ERR Unexpected engine in script shebang: " + words[0])
	}
	f.Declared = true
	for _, word := range words[1:] {
		list, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return "", Fault("ERR Unknown lua shebang option: " + word)
		}
		for name := range strings.SplitSeq(list, ",") {
			if list != "" && !f.add(name) {
				return "", Fault("ERR Unexpected flag in script shebang: " + name)
			}
		}
	}
	return text[end:], nil
}

// headerWords splits a line #!lua into words, which may be quoted. It returns nil if a quote is open.
func headerWords(line string) (words []string) {
	args, _ := proto.SplitLine([]byte(line))
	for _, a := range args {
		words = append(words, string(a))
	}
	return words
}

// LibraryName returns the name that a library's text gives it. An error is a Fault.
func LibraryName(text string) (string, error) {
	name, _, err := libraryHeader(text)
	return name, err
}

// libraryHeader reads the line #!lua name=… of a library.
func libraryHeader(text string) (name, body string, err error) {
	if !strings.HasPrefix(text, "#!") {
		return "", "", Fault("ERR Missing library metadata")
	}
	end := strings.IndexByte(text, '\n')
	if end < 0 {
		return "", "", Fault("ERR Invalid library metadata")
	}
	words := headerWords(text[:end])
	if words == nil {
		return "", "", Fault("ERR Invalid library metadata")
	}
	named := false
	for _, word := range words[1:] {
		if len(word) < len("name=") || !strings.EqualFold(word[:len("name=")], "name=") {
			return "", "", Fault("ERR Invalid metadata value given: " + word)
		}
		if named {
			return "", "", Fault("ERR Invalid metadata value, name argument was given multiple times")
		}
		name, named = word[len("name="):], true
	}
	engine := strings.TrimPrefix(words[0], "#!")
	switch {
	case !named:
		err = Fault("ERR Library name was not given")
	case !isName(name):
		err = errName
	case !strings.EqualFold(engine, "lua"):
		err = Fault("ERR Engine '" + engine + "' not found")
	}
	return name, text[end:], err
}

const errName = Fault("ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long")

func isName(s string) bool {
	for _, c := range []byte(s) {
		if c != '_' && !('0' <= c && c <= '9') && !('a' <= c|0x20 && c|0x20 <= 'z') {
			return false
		}
	}
	return s != ""
}
