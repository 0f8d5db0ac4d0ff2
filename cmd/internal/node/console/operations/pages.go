package operations

import (
	"embed"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

// refresh is how often the browser updates these pages.
const refresh = 5 * time.Second

//go:embed *.html
var templates embed.FS

// Pages returns the pages, in the order of the menu.
func Pages() []frame.Page {
	page := func(name, title string, load func(*frame.Request) (any, error)) frame.Page {
		parsed := frame.Parse(templates, nil, name+".html")
		return frame.Page{Path: "/" + name, Title: title, Menu: title, Template: parsed, Load: load, Refresh: refresh}
	}
	return []frame.Page{
		page("slow", "Slow commands", loadSlowCommands),
		page("backups", "Backups", loadBackups),
		page("history", "History", loadHistory),
	}
}

// moment is a time, and how long before the page was loaded that was.
type moment struct {
	time.Time
	Age time.Duration
}

// momentAt returns a time in Unix ms as seen from now; nil for 0, by which replies mean none.
func momentAt(ms int64, now time.Time) *moment {
	if ms == 0 {
		return nil
	}
	t := time.UnixMilli(ms)
	return &moment{t, max(now.Sub(t).Round(time.Second), time.Second)}
}
