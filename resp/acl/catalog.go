package acl

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/spec"
)

// categories are the names of the ACL categories. A categorySet has a bit for each.
var categories = spec.Categories()

type categorySet uint64

// categoryNamed returns the set of one category, which is empty if the name is unknown.
func categoryNamed(name string) categorySet {
	if i := slices.Index(categories, name); i >= 0 {
		return 1 << i
	}
	return 0
}

// Catalog is the commands that rules may name. It must be complete before it is shared.
type Catalog struct {
	commands []*Command // subcommands come after their container
	byName   map[string]*Command
}

// absent are the commands of Redis that no node has, with their categories. Rules may name them, so
// that the users of a redis-server can be taken over as they are.
var absent = []spec.Info{
	{Spec: spec.Spec{Name: "failover"}, Categories: []string{"@admin", "@slow", "@dangerous"}},
	{Spec: spec.Spec{Name: "psync"}, Categories: []string{"@admin", "@slow", "@dangerous"}},
	{Spec: spec.Spec{Name: "pfdebug"}, Categories: []string{"@write", "@hyperloglog", "@admin", "@slow", "@dangerous"}},
	{Spec: spec.Spec{Name: "pfselftest"}, Categories: []string{"@hyperloglog", "@admin", "@slow", "@dangerous"}},
}

// NewCatalog returns a catalog to which a node's commands are still to be added.
func NewCatalog() *Catalog {
	c := &Catalog{byName: make(map[string]*Command)}
	for i := range absent {
		c.Add(&absent[i], nil)
	}
	return c
}

// Command is a command or subcommand, prepared for [User.Check].
type Command struct {
	info       *spec.Info
	container  *Command // of a subcommand
	categories categorySet
	noAuth     bool // no rule can forbid it, as with AUTH
	keys       []keyAccess
	findKeys   KeyFinder
	channels   channelArgs

	counterparts []string // see [spec.Spec]; by name, because they may be added later
	catalog      *Catalog
}

// KeyFinder locates the keys of a command whose key specifications do not suffice, as MIGRATE's.
type KeyFinder func(args [][]byte) (first, last int)

// keyAccess is some keys of a command, and the permission that the command needs for them.
type keyAccess struct {
	*spec.KeySpec
	needs    permission
	variable bool // the options of the command decide what it needs
}

// channelArgs says which arguments of a command are channels that need permission.
type channelArgs uint8

const (
	noChannels channelArgs = iota
	firstIsChannel
	allAreChannels
	allArePatterns
)

// channelCommands has no command that unsubscribes: that is always allowed.
var channelCommands = map[string]channelArgs{
	"publish": firstIsChannel, "spublish": firstIsChannel,
	"subscribe": allAreChannels, "ssubscribe": allAreChannels,
	"psubscribe": allArePatterns,
}

// Add enters a command, after its container if it has one. findKeys may be nil.
func (c *Catalog) Add(info *spec.Info, findKeys KeyFinder) *Command {
	cmd := &Command{
		info: info, container: c.byName[info.Container], findKeys: findKeys,
		noAuth: slices.Contains(info.Flags, "no_auth"), channels: channelCommands[info.Name],
		counterparts: strings.Fields(info.Counterparts), catalog: c,
	}
	for _, name := range info.Categories {
		cmd.categories |= categoryNamed(strings.TrimPrefix(name, "@"))
	}
	for i := range info.Keys {
		k := &info.Keys[i]
		if k.Access != "not_key" && (findKeys == nil || cmd.keys == nil) {
			cmd.keys = append(cmd.keys, keyAccess{k, permissionFor(k.Access), strings.Contains(k.Access, "variable_flags")})
		}
	}
	c.commands, c.byName[info.Name] = append(c.commands, cmd), cmd
	return cmd
}

// permissionFor returns the permission that the flags of a key specification demand. A command
// that neither returns nor changes the data, such as EXISTS, demands none: any pattern will do.
func permissionFor(access string) (needs permission) {
	if strings.Contains(access, "access") {
		needs |= mayRead
	}
	if strings.Contains(access, "update") || strings.Contains(access, "insert") || strings.Contains(access, "delete") {
		needs |= mayWrite
	}
	return needs
}
