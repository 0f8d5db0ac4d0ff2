package userfile

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"

	"github.com/dynaring/dynaring/cmd/internal/node/atomicfile"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/aclcmd"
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
	saving   sync.Mutex    // keeps an older table from being written last

	mu struct {
		sync.Mutex
		source Source
		users  *acl.Users // as the node last read them
	}
}

// New returns a Loader, which has to be opened before any other use.
func New(o Options) *Loader {
	l := &Loader{table: o.Table, parser: o.Parser, log: o.Logger, reloaded: make(chan struct{}, 1)}
	l.mu.source = o.Source
	return l
}

func (l *Loader) lastRead() (Source, *acl.Users) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.source, l.mu.users
}

func (l *Loader) setLastRead(source Source, users *acl.Users) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.source, l.mu.users = source, users
}

// Open reads the source, and makes its users the table's initial ones.
func (l *Loader) Open() error {
	source, _ := l.lastRead()
	users, err := source.read(l.parser())
	if err != nil {
		if !source.Optional {
			return err
		}
		l.log.Warn("ignoring the users of the configuration file, so only --requirepass protects this node", "err", err)
		users = acl.Initial()
	}
	l.setLastRead(source, users)
	l.table.SetInitial(users)
	return nil
}

// Reload reads the source again, as at a start: its users become the table's initial ones, and
// differences from the cluster's are logged. It does nothing if next names another ACL file, which
// needs a restart.
func (l *Loader) Reload(next Source) error {
	if source, _ := l.lastRead(); next.File != source.File {
		return nil
	}
	users, err := next.read(l.parser())
	if err != nil {
		return err
	}
	l.setLastRead(next, users)
	l.table.SetInitial(users)
	if l.table.Changed() {
		l.warnOfDifferences()
	}
	select {
	case l.reloaded <- struct{}{}:
	default:
	}
	return nil
}

// Load is ACL LOAD: it replaces all users of the cluster, or changes nothing. It reads the ACL file
// anew, or takes the user lines as of the start or the last Reload.
func (l *Loader) Load(ctx context.Context) error {
	source, _ := l.lastRead()
	if source.File == "" && len(source.Lines) == 0 {
		return aclcmd.ErrNoFile
	}
	users, err := source.read(l.parser())
	if err != nil {
		return err
	}
	return l.table.ChangeUsers(ctx, func(now *acl.Users) (*acl.Users, error) { return now.RecreateAll(users), nil })
}

// Save is ACL SAVE: it replaces the ACL file with the cluster's users.
func (l *Loader) Save() error {
	source, _ := l.lastRead()
	if source.File == "" {
		return aclcmd.ErrNoFile
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	users, state := l.table.Users()
	if !state.Learnt() {
		return errors.New("this node has not learnt the cluster's users yet")
	}
	var text strings.Builder
	commands := l.parser().Commands
	for u := range users.All() {
		text.WriteString(commands.FormatLine(u) + "\n")
	}
	return atomicfile.Replace(source.File, []byte(text.String()))
}
