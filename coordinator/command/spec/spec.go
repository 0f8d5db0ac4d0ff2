package spec

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Spec describes a command, in the form in which a person writes it.
type Spec struct {
	Name  string // in lower case; a subcommand follows its container: "client|id"
	Group string // such as "string" or "server"; see groupCategory
	Since string // the first version of Redis that has the command, or Own

	// Arity is the number of arguments, including the name and a subcommand's name. A negative
	// number is a minimum.
	Arity int
	// Syntax is the grammar of the arguments after the name; see [ParseSyntax].
	Syntax string
	Keys   Keys

	Flags string // as COMMAND INFO lists them, separated by spaces: "write denyoom fast"
	Tips  string // likewise: hints for cluster clients and proxies
	// ACL replaces the ACL category of the Group. Categories that follow from Flags are added in
	// either case.
	ACL string
	// Counterparts are the commands of Redis that do to keys what an [Own] command does, separated
	// by spaces. What forbids, renames or disables one of them also bars this command.
	Counterparts string

	Summary  string // one line, without a final period
	Cost     Cost
	CostNote string // optional: an exception to Cost
	Differs  string // how the command differs from Redis's, if it does

	HasSubcommands bool   // the command is a container, such as CLIENT
	MayReplicate   bool   // Redis treats the command as a write, although it lacks the flag "write"
	System         bool   // the command is meant for servers, not for applications
	Deprecated     string // the version of Redis that deprecated the command
	ReplacedBy     string // what to use in place of a deprecated command
}

// Own is the Since of a command, or of an option, that Redis does not have.
const Own = "0.1.0"

// Info is a compiled [Spec]: what COMMAND INFO and COMMAND DOCS report. It never changes.
type Info struct {
	Spec
	Container string // of a subcommand: "client"

	// These hide the fields of Spec that they are parsed from.
	Flags []string
	Tips  []string

	DocFlags   []string
	Categories []string // all ACL categories, each with its "@"
	Arguments  []Argument
}

// Compile checks the spec and expands it.
func (s *Spec) Compile() (*Info, error) {
	i := &Info{Spec: *s, Flags: strings.Fields(s.Flags), Tips: strings.Fields(s.Tips)}
	if container, _, isSub := strings.Cut(s.Name, "|"); isSub {
		i.Container = container
	}
	var err error
	if i.Arguments, err = ParseSyntax(s.Syntax, len(s.Keys)); err == nil {
		err = s.validate()
	}
	if err != nil {
		return nil, fmt.Errorf("command %q: %w", s.Name, err)
	}
	if slices.ContainsFunc(s.Keys, func(k KeySpec) bool { return !k.Fixed() }) {
		i.Flags = append(i.Flags, "movablekeys")
	}
	if s.Deprecated != "" {
		i.DocFlags = append(i.DocFlags, "deprecated")
	}
	if s.System {
		i.DocFlags = append(i.DocFlags, "syscmd")
	}
	i.Categories = i.categories()
	return i, nil
}

// The words that a Spec may use. Categories are in the order in which clients see them.
var (
	knownFlags = strings.Fields(`write readonly denyoom admin pubsub noscript blocking loading stale
		skip_monitor skip_slowlog asking fast no_auth no_mandatory_keys no_async_loading no_multi allow_busy`)
	knownAccess     = strings.Fields("RO RW OW RM access update insert delete not_key incomplete variable_flags")
	knownCategories = strings.Fields(`keyspace read write set sortedset list hash string bitmap hyperloglog geo
		stream pubsub admin fast slow blocking dangerous connection transaction scripting`)
)

// Categories returns all ACL categories, without their "@".
func Categories() []string { return slices.Clone(knownCategories) }

func (s *Spec) validate() error {
	switch _, isGroup := groupCategory[s.Group]; {
	case s.Name != strings.ToLower(s.Name):
		return errors.New("the name is not in lower case")
	case !isGroup:
		return fmt.Errorf("unknown group %q", s.Group)
	case s.Since == "" || s.Arity == 0 || s.Summary == "":
		return errors.New("one of Since, Arity and Summary is missing")
	case s.Cost == 0 && !s.HasSubcommands:
		return errors.New("the Cost is missing")
	}
	err := errors.Join(checkWords("flag", s.Flags, knownFlags), checkWords("ACL category", s.ACL, knownCategories))
	for _, k := range s.Keys {
		err = errors.Join(err, checkWords("key flag", k.Access, knownAccess))
	}
	return err
}

func checkWords(what, words string, known []string) error {
	for word := range strings.FieldsSeq(words) {
		if !slices.Contains(known, word) {
			return fmt.Errorf("unknown %s %q", what, word)
		}
	}
	return nil
}

// groupCategory lists the groups, each with the default ACL category of its commands.
var groupCategory = map[string]string{
	"generic": "keyspace", "string": "string", "bitmap": "bitmap", "hyperloglog": "hyperloglog",
	"hash": "hash", "list": "list", "set": "set", "sorted-set": "sortedset", "geo": "geo", "stream": "stream",
	"connection": "connection", "transactions": "transaction", "scripting": "scripting",
	"pubsub": "", "server": "", "cluster": "",
}

// flagCategories are the ACL categories that a flag implies.
var flagCategories = map[string][]string{
	"write": {"write"}, "readonly": {"read"}, "admin": {"admin", "dangerous"},
	"pubsub": {"pubsub"}, "fast": {"fast"}, "blocking": {"blocking"},
}

func (i *Info) categories() (ordered []string) {
	all := strings.Fields(i.ACL)
	if i.ACL == "" && !i.HasSubcommands {
		all = append(all, groupCategory[i.Group])
	}
	for _, f := range i.Flags {
		if f != "readonly" || i.Group != "scripting" { // Redis does not count EVAL_RO as a read
			all = append(all, flagCategories[f]...)
		}
	}
	if !slices.Contains(i.Flags, "fast") {
		all = append(all, "slow")
	}
	for _, c := range knownCategories {
		if slices.Contains(all, c) {
			ordered = append(ordered, "@"+c)
		}
	}
	return ordered
}

// Title returns the name as a client types it: "CLIENT ID".
func (s *Spec) Title() string { return strings.ToUpper(strings.ReplaceAll(s.Name, "|", " ")) }

// IsAfterRedis70 reports whether Redis or Valkey has added the command since Redis 7.0.
func (s *Spec) IsAfterRedis70() bool { return s.Since >= "7.2" }

// Help returns the lines that answer the HELP subcommand of a container: for each subcommand its
// usage, and below that its summary.
func Help(container string, subcommands []*Info) []string {
	lines := []string{strings.ToUpper(container) + " <subcommand> [<argument> ...], where <subcommand> is one of:"}
	byName := func(a, b *Info) int { return strings.Compare(a.Name, b.Name) }
	for _, sub := range slices.SortedFunc(slices.Values(subcommands), byName) {
		_, name, _ := strings.Cut(sub.Title(), " ")
		lines = append(lines, strings.TrimSpace(name+" "+Usage(sub.Arguments)), "    "+sub.Summary+".")
	}
	return lines
}
