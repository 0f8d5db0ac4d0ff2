package nodetest

import (
	"log/slog"
	"strings"
	"sync"
)

// ErrorLog collects what the nodes of a test log as errors.
type ErrorLog struct {
	mu   sync.Mutex
	text strings.Builder
}

// Logger returns the logger for the nodes.
func (l *ErrorLog) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelError}))
}

func (l *ErrorLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *ErrorLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(l.text.String())
}
