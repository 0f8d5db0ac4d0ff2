package command

import (
	"embed"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
)

//go:embed docs/*.json
var files embed.FS

// Info is a command as Redis describes its own.
type Info struct {
	Name string `json:"-"` // lower case; a subcommand's after its container's: "client|id"

	Summary, Complexity, Group, Since string

	Arity           int         // arguments with the name; negative: at least that many
	Container       string      // of a subcommand
	History         [][2]string // versions, and what came with them
	DeprecatedSince string      `json:"deprecated_since"`
	ReplacedBy      string      `json:"replaced_by"`
	DocFlags        []string    `json:"doc_flags"`
	Flags           []string    `json:"command_flags"`
	Categories      []string    `json:"acl_categories"` // complete only once loaded: flags imply some
	Tips            []string    `json:"command_tips"`
	Keys            []KeySpec   `json:"key_specs"`
	Arguments       []Argument
}

// KeySpec says where some of a command's keys are, and what is done to them.
type KeySpec struct {
	Notes       string
	Find        func(args [][]byte) int `json:"-"`
	Flags       []string
	BeginSearch struct { // one of both
		Index   struct{ Pos int }
		Keyword struct { // the keys are behind it, if it is there
			Keyword   string
			StartFrom int
		}
	} `json:"begin_search"`
	FindKeys struct { // one of both
		Range  struct{ LastKey, Step, Limit int }
		Keynum struct{ KeyNumIdx, FirstKey, Step int } // from BeginSearch on
	} `json:"find_keys"`
}

// Counted reports whether an argument says how many keys there are.
func (k *KeySpec) Counted() bool { return k.FindKeys.Keynum.Step > 0 }

// Named reports whether the keys are behind a keyword.
func (k *KeySpec) Named() bool { return k.BeginSearch.Keyword.Keyword != "" }

// Optional reports whether the keyword may be missing, and its key with it. XREAD always has its own.
func (k *KeySpec) Optional() bool { return k.Named() && k.FindKeys.Range.LastKey == 0 }

// Unknown reports whether the keys follow from the command's options, as those of SORT do.
func (k *KeySpec) Unknown() bool { return !k.Counted() && k.Step() == 0 }

// Range returns the positions of the first key and of the last among a command's words, and the
// step from one to the next. If there are no keys, or fewer than the command says, last is less than
// first.
func (k *KeySpec) Range(args [][]byte) (first, last, step int) {
	if k.Unknown() {
		if k.Find != nil {
			if at := k.Find(args); at > 0 {
				return at, at, 1
			}
		}
		return 1, 0, 1
	}
	if by := &k.BeginSearch.Keyword; k.Named() {
		for i := by.StartFrom; i < len(args)-1; i++ {
			if Is(args[i], by.Keyword) {
				if first, last = i+1, i+1; !k.Optional() {
					last = i + (len(args)-first)/max(k.FindKeys.Range.Limit, 1) // other words follow the keys, as many
				}
				return first, last, 1
			}
		}
		return 1, 0, 1
	}
	if !k.Counted() {
		if last = k.Last(); last < 0 {
			last += len(args)
		}
		return k.First(), last, k.Step()
	}
	by := &k.FindKeys.Keynum
	first = k.First() + by.FirstKey
	n := leadingInt(args[k.First()+by.KeyNumIdx])
	if n < 1 || n > (len(args)-first)/by.Step {
		n = 0
	}
	return first, first + (n-1)*by.Step, by.Step
}

// First and Last are the positions of the first key, and of the last: negative, from
// the end. Those of keys that are counted depend on the arguments.
func (k *KeySpec) First() int { return k.BeginSearch.Index.Pos }

func (k *KeySpec) Last() int {
	if last := k.FindKeys.Range.LastKey; last < 0 {
		return last
	}
	return k.First() + k.FindKeys.Range.LastKey
}

// Step is from one key to the next.
func (k *KeySpec) Step() int { return k.FindKeys.Range.Step }

// Argument documents one argument.
type Argument struct {
	Name, Type, Token, Since string

	DeprecatedSince string `json:"deprecated_since"`
	KeySpec         int    `json:"key_spec_index"` // of a key
	Optional        bool
	Multiple        bool
	MultipleToken   bool `json:"multiple_token"` // one for each repetition
	Arguments       []Argument
}

// All returns every command by its name. They are read once, and must not be changed.
var All = sync.OnceValues(func() (map[string]*Info, error) {
	dir, err := files.ReadDir("docs")
	if err != nil {
		return nil, err
	}
	all := make(map[string]*Info, len(dir))
	for _, f := range dir {
		b, err := files.ReadFile(path.Join("docs", f.Name()))
		if err != nil {
			return nil, err
		}
		var one map[string]*Info
		if err := json.Unmarshal(b, &one); err != nil {
			return nil, fmt.Errorf("docs/%s: %w", f.Name(), err)
		}
		for name, i := range one {
			i.complete(name)
			all[i.Name] = i
		}
	}
	return all, nil
})

// complete turns words that are constants of Redis's source into those that clients see.
func (i *Info) complete(name string) {
	i.Name = strings.ToLower(name)
	if i.Container != "" {
		i.Name = strings.ToLower(i.Container) + "|" + i.Name
	}
	for _, words := range [][]string{i.DocFlags, i.Flags, i.Categories, i.Tips} {
		for n, w := range words {
			words[n] = strings.ToLower(w)
		}
	}
	if i.Name == "sort" {
		i.Keys[2].Find = sortDestination
	}
	for k := range i.Keys {
		for n, w := range i.Keys[k].Flags {
			if len(w) > len("RW") {
				i.Keys[k].Flags[n] = strings.ToLower(w)
			}
		}
	}
	if slices.ContainsFunc(i.Keys, func(k KeySpec) bool { return k.Counted() || k.Unknown() || k.Named() }) {
		i.Flags = append(i.Flags, "movablekeys")
	}
	i.Categories = i.categories()
}

// categories are all that there are, in the order in which clients see them.
var categories = strings.Fields("keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin fast slow blocking dangerous connection transaction scripting")

// implied are the categories that follow from a flag.
var implied = map[string][]string{
	"write": {"write"}, "readonly": {"read"}, "admin": {"admin", "dangerous"},
	"pubsub": {"pubsub"}, "fast": {"fast"}, "blocking": {"blocking"},
}

// categories returns the categories that are given and those that follow from the flags.
func (i *Info) categories() (out []string) {
	all := slices.Clone(i.Categories)
	for _, f := range i.Flags {
		if f != "readonly" || !slices.Contains(i.Categories, "scripting") { // as in Redis
			all = append(all, implied[f]...)
		}
	}
	if !slices.Contains(i.Flags, "fast") {
		all = append(all, "slow")
	}
	for _, c := range categories {
		if slices.Contains(all, c) {
			out = append(out, "@"+c)
		}
	}
	return out
}
