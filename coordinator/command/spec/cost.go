package spec

// Cost says what the work of a command grows with, in dynaring. For commands on keys,
// TestCostFollowsRequest in package coordinator measures that.
type Cost uint8

// The cost classes; [Cost.Meaning] defines them.
const (
	Local Cost = 1 + iota
	Constant
	PerItem
	ValueSize
	AllNodes
	AllKeys
	Script
)

var costs = [...]struct{ label, meaning string }{
	Local:     {"local", "Answered by this node alone, without reading a key"},
	Constant:  {"const", "One quorum operation for each key, whatever the size of the key"},
	PerItem:   {"items", "Grows with the keys, elements or bytes that are named, returned or removed, not with the size of a key"},
	ValueSize: {"size", "Grows with the size of the values in the keys"},
	AllNodes:  {"nodes", "Asks other nodes, up to all of them"},
	AllKeys:   {"keys", "Grows with the number of keys in the cluster"},
	Script:    {"script", "That of the commands that it runs, plus a transaction"},
}

// Costs returns all cost classes.
func Costs() (all []Cost) {
	for c := Local; int(c) < len(costs); c++ {
		all = append(all, c)
	}
	return all
}

// String returns the label of the class in the reference page.
func (c Cost) String() string { return costs[c].label }

// Meaning returns the definition of the class.
func (c Cost) Meaning() string { return costs[c].meaning }

// Complexity returns the cost as COMMAND DOCS reports it; "" for a container.
func (s *Spec) Complexity() string {
	if s.CostNote == "" {
		return s.Cost.Meaning()
	}
	return s.Cost.Meaning() + "; " + s.CostNote
}
