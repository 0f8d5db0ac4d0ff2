package userfile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/dynaring/dynaring/cmd/internal/node/atomicfile"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/login"
)

// Table is the cluster's table of users.
type Table interface {
	Users() (*acl.Users, login.State)
	// Learnt is closed once this node knows the cluster's users.
	Learnt() <-chan struct{}
	// Changed reports whether they have ever been changed, as far as this node knows.
	Changed() bool
	// SetInitial sets the users that are in force on this node until then.
	SetInitial(*acl.Users)
	// Seed makes those the cluster's users, unless these have ever been changed.
	Seed(ctx context.Context) error
	ChangeUsers(ctx context.Context, change func(*acl.Users) (*acl.Users, error)) error
}

// Options configure a [Loader].
type Options struct {
	Source Source
	Table  Table
	Parser func() acl.Parser // with the server's commands and current settings
	Logger *slog.Logger
}

// Loader moves users between a node's files and the cluster's table.
type Loader struct {
	table    Table
	parser   func() acl.Parser
	log      *slog.Logger
	reloaded chan struct{} // wakes Run

	// mu is held throughout Load, Save and Reload, so that last is what the latest of them saw.
	mu     sync.Mutex
	source Source
	last   definition // as the node last read or wrote it
}

// New returns a Loader, which has to be opened before any other use.
func New(o Options) *Loader {
	return &Loader{table: o.Table, parser: o.Parser, log: o.Logger, reloaded: make(chan struct{}, 1), source: o.Source}
}

// Open reads the source, and makes its users the table's initial ones.
func (l *Loader) Open() (err error) {
	if l.last, err = l.source.read(l.parser()); err != nil {
		if !l.source.Optional {
			return err
		}
		l.log.Warn("ignoring the users of the configuration file, so only --requirepass protects this node", "err", err)
		l.last = definition{users: acl.Initial()}
	}
	if !l.source.Generated {
		l.table.SetInitial(l.last.users)
	}
	return nil
}

// Load is ACL LOAD: it replaces all users of the cluster with those of the ACL file, or changes
// nothing.
func (l *Loader) Load(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	d, err := l.source.read(l.parser())
	if err != nil {
		return err
	}
	err = l.table.ChangeUsers(ctx, func(now *acl.Users) (*acl.Users, error) { return now.RecreateAll(d.users), nil })
	if err == nil {
		l.last = d
	}
	return err
}

// Save is ACL SAVE: it replaces the ACL file with the cluster's users.
func (l *Loader) Save() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	users, state := l.table.Users()
	if !state.Learnt() {
		return errors.New("this node has not learnt the cluster's users yet")
	}
	var text strings.Builder
	commands := l.parser().Commands
	for u := range users.All() {
		text.WriteString(commands.FormatLine(u) + "\n")
	}
	if err := atomicfile.Replace(l.source.File, []byte(text.String())); err != nil {
		return err
	}
	l.last = definition{acl.SplitLines(l.source.File, text.String()), users}
	return nil
}

// Reload applies the lines that were added, changed or removed since the node last read them. It
// does nothing if next names another ACL file, which needs a restart. After an error the next call
// tries the same lines again.
func (l *Loader) Reload(ctx context.Context, next Source) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if next.File != l.source.File {
		return nil
	}
	p := l.parser()
	d, err := next.read(p)
	if err != nil {
		return err
	}
	names, err := changedUsers(p, l.last, d)
	if len(names) == 0 {
		return err
	}
	if !l.table.Changed() { // even if the cluster takes no change now, these users will be its seed
		l.table.SetInitial(d.users)
		l.source, l.last = next, d
		select {
		case l.reloaded <- struct{}{}:
		default:
		}
	}
	if err := l.table.ChangeUsers(ctx, d.applyTo(names)); err != nil {
		return fmt.Errorf("the cluster has not taken the changed users of %s (%s): %w", next.name(), listNames(names), err)
	}
	l.log.Info("SIGHUP: changed the cluster's users", "users", listNames(names))
	l.source, l.last = next, d
	return nil
}

// changedUsers returns the users whose lines differ in meaning, or exist in only one definition.
// The exception is a removed line of the default user, which would open the cluster to everybody.
// Both are parsed anew, so that a change of requirepass or acl-pubsub-default changes no line.
func changedUsers(p acl.Parser, old, now definition) ([]string, error) {
	before, err := p.ParseLines(old.lines)
	if err != nil { // acl-pubsub-default has made a line invalid
		before = old.users
	}
	after, err := p.ParseLines(now.lines)
	if err != nil {
		return nil, err
	}
	changed := map[string]bool{}
	for _, name := range p.Commands.Differences(before, after) {
		changed[name] = true
	}
	if !now.names()[acl.DefaultName] {
		delete(changed, acl.DefaultName)
	} else if !old.names()[acl.DefaultName] {
		changed[acl.DefaultName] = true
	}
	return slices.Sorted(maps.Keys(changed)), nil
}

// applyTo returns a change that makes the named users what d says, and deletes those that d lacks.
func (d definition) applyTo(names []string) func(*acl.Users) (*acl.Users, error) {
	var set []*acl.User
	var deleted []string
	for _, name := range names {
		if u := d.users.Lookup(name); u != nil {
			set = append(set, u)
		} else {
			deleted = append(deleted, name)
		}
	}
	return func(now *acl.Users) (*acl.Users, error) {
		rest, err := now.Without(deleted...)
		if err != nil {
			return nil, err
		}
		return rest.With(set...)
	}
}

// maxListedNames is how many users a message names.
const maxListedNames = 20

func listNames(names []string) string {
	if len(names) > maxListedNames {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), len(names)-maxListedNames)
	}
	return strings.Join(names, ", ")
}
