package loader

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Databases are the databases that --db has chosen, in ascending order; nil chooses all.
type Databases []int

// Add reads one value of --db.
func (d *Databases) Add(list string) error {
	for word := range strings.SplitSeq(list, ",") {
		db, err := strconv.Atoi(strings.TrimSpace(word))
		if err != nil || db < 0 {
			return fmt.Errorf("%q is not the number of a database: write them as in 0,2", word)
		}
		*d = append(*d, db)
	}
	slices.Sort(*d)
	*d = slices.Compact(*d)
	return nil
}

// Include reports whether a database is chosen.
func (d Databases) Include(db int) bool { return d == nil || slices.Contains(d, db) }

// String returns the choice for people.
func (d Databases) String() string {
	if d == nil {
		return "all databases"
	}
	numbers := make([]string, len(d))
	for i, db := range d {
		numbers[i] = strconv.Itoa(db)
	}
	if len(d) == 1 {
		return "database " + numbers[0]
	}
	return "databases " + strings.Join(numbers, ",")
}
