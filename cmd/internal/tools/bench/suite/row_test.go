package suite

import (
	"regexp"
	"testing"
)

func TestRowsAreChosenByTheirNames(t *testing.T) {
	t.Parallel()
	commands, tools, _ := Choose(nil)
	for _, row := range append(commands, tools...) {
		commands, tools, err := Choose(regexp.MustCompile("^" + regexp.QuoteMeta(row.Name) + "$"))
		if err != nil || len(commands)+len(tools) != 1 {
			t.Errorf("%q names %d rows: %v", row.Name, len(commands)+len(tools), err)
		}
	}
	if _, _, err := Choose(regexp.MustCompile("no such row")); err == nil {
		t.Error("an expression that matches nothing is accepted")
	}
}
