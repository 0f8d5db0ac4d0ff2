package serve

import (
	"io"
	"log/slog"
	"regexp"
	"sync/atomic"

	"github.com/dynaring/dynaring/resp/admin"
)

// quoted matches a string as %q writes it. Keys and values appear in the log only in that form.
var quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// newLogger returns the node's log. CONFIG changes its level, and whether it hides user data, through p.
func newLogger(w io.Writer, p admin.Process) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: p.Level, ReplaceAttr: redactWhile(p.HidesUserData)}))
}

// redactWhile returns a function that removes all quoted strings from an attribute while hides is set.
func redactWhile(hides *atomic.Bool) func([]string, slog.Attr) slog.Attr {
	return func(_ []string, a slog.Attr) slog.Attr {
		if !hides.Load() {
			return a
		}
		if text := a.Value.String(); quoted.MatchString(text) {
			return slog.String(a.Key, quoted.ReplaceAllString(text, "*redacted*"))
		}
		return a
	}
}
