package restore

import (
	"bytes"
	"strconv"
)

// A cluster cannot swap databases. So a replay writes each key to the database in which it will
// be after the log's last SWAPDB.

// permutation maps numbers of databases. One that it lacks maps to itself.
type permutation map[int]int

func (p permutation) at(db int) int {
	if to, ok := p[db]; ok {
		return to
	}
	return db
}

func (p permutation) swap(a, b int) { p[a], p[b] = p.at(b), p.at(a) }

// inverse returns the permutation that the swaps which have made p turn into the identity.
func (p permutation) inverse() permutation {
	inverse := permutation{}
	for from, to := range p {
		inverse[to] = from
	}
	return inverse
}

// databaseArg is an argument that names a database.
type databaseArg struct{ at, db int }

func databaseArgs(name string, args [][]byte) (found []databaseArg) {
	add := func(at int) {
		if db, err := strconv.Atoi(string(args[at])); err == nil && db >= 0 {
			found = append(found, databaseArg{at, db})
		}
	}
	switch {
	case name == "swapdb" && len(args) == 3:
		add(1)
		add(2)
	case name == "move" && len(args) == 3:
		add(2)
	case name == "copy":
		if at := findOption(args, 3, "db"); at > 0 && at+1 < len(args) {
			add(at + 1)
		}
	}
	return found
}

// findOption returns the position of an option among the arguments from from on; 0 if it is not
// there.
func findOption(args [][]byte, from int, option string) int {
	for at := from; at < len(args); at++ {
		if bytes.EqualFold(args[at], []byte(option)) {
			return at
		}
	}
	return 0
}
