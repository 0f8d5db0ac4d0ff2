package keys

import (
	"embed"
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

//go:embed *.html
var templates embed.FS

// Pages returns the pages, in the order of the menu.
func Pages() []frame.Page {
	parse := func(name string) *template.Template {
		return frame.Parse(templates, template.FuncMap{"join": strings.Join}, name, "parts.html")
	}
	return []frame.Page{
		{Path: "/keys", Title: "Keys", Menu: "Keys", Template: parse("search.html"), Load: loadSearch},
		{Path: "/key", Title: "Key", Template: parse("key.html"), Load: loadKey},
		{
			Path: "/hot", Title: "Hot keys", Menu: "Hot keys", Template: parse("hot.html"),
			Load: loadHotKeys, Refresh: 3 * time.Second,
		},
		{
			Path: "/largest", Title: "Largest keys", Menu: "Largest keys", Template: parse("largest.html"),
			Load: loadLargestKeys, Refresh: 10 * time.Second,
		},
	}
}

// selectDatabase makes the request's commands run in the database that its parameter db names.
func selectDatabase(r *frame.Request) error {
	text := r.Query.Get("db")
	if text == "" {
		return nil
	}
	db, err := strconv.ParseUint(text, 10, 8)
	if err != nil || int(db) >= r.Databases {
		return frame.BadRequest(fmt.Sprintf("The database must be a number from 0 to %d.", r.Databases-1))
	}
	r.DB = uint8(db)
	return nil
}
