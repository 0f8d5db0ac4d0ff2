package userfile

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/aclcmd"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/storage/atomicfile"
)

// recordKey names the row of the node's record.
const recordKey = "user-file"

// Table is the cluster's table of users, with the stored form of a history.
type Table interface {
	Users() (*acl.Users, login.State)
	History() (*acl.Users, []byte)
	// Learnt is closed once this node knows the cluster's users.
	Learnt() <-chan struct{}
	// Changes receives a value after the results of Users or History have changed.
	Changes() <-chan struct{}
	// Changed reports whether they have ever been changed, as far as this node knows.
	Changed() bool
	// SetInitial sets the users that are in force on this node until they are changed.
	SetInitial(users *acl.Users, history []byte)
	// Seed makes those the cluster's users, unless these have ever been changed.
	Seed(ctx context.Context) error
	// ChangeWithHistory changes the latest users and their history at once. It may call change
	// several times, and may have taken effect although it fails.
	ChangeWithHistory(ctx context.Context, change func(*acl.Users, []byte) (*acl.Users, []byte, error)) error
}

// Store is the node's data directory.
type Store interface {
	GetMeta(key string) ([]byte, error)
	PutMeta(key string, value []byte) error
}

// Options configure a [Loader].
type Options struct {
	Source      Source
	RequirePass string
	Joining     bool // the data directory is new, or a stale copy

	// AllConnected reports whether this node is connected to all members. nil: they have a cluster secret.
	AllConnected func() bool
	Table        Table
	Store        Store
	Parser       func() acl.Parser // with the server's commands and current settings
	Logger       *slog.Logger
}

// Loader moves users and passwords between a node's settings and the cluster's table.
type Loader struct {
	table        Table
	store        Store
	joining      bool
	allConnected func() bool
	parser       func() acl.Parser
	log          *slog.Logger
	woken        chan struct{}
	resumed      bool // set by Open: the file is that of the last start

	busy      chan struct{}     // a mutex for changes of the record and the ACL file, held across I/O
	savedRows map[string][]byte // the records, as the store has them

	mu struct {
		sync.Mutex
		file        content // as the node last read it; without a digest if there is none
		record      record
		requirePass requirePass
		noticedAt   time.Time // when it was last read

		stored  []byte // the history that was last decoded
		history history
	}
}

// New returns a Loader, which has to be opened before it changes anything.
func New(o Options) *Loader {
	l := &Loader{
		table: o.Table, store: o.Store, joining: o.Joining, allConnected: o.AllConnected, parser: o.Parser, log: o.Logger,
		woken: make(chan struct{}, 1), busy: make(chan struct{}, 1), savedRows: map[string][]byte{},
	}
	l.mu.file, l.mu.requirePass.password = content{source: o.Source, users: acl.Initial()}, o.RequirePass
	return l
}

func (l *Loader) state() (content, record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.file, l.mu.record
}

func (l *Loader) setRecord(r record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.record = r
}

// settle records that a file agrees with the cluster's users. Lines stay as SIGHUP has last set them.
func (l *Loader) settle(file content) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.record = settledRecord(file); file.source.File != "" {
		l.mu.file = file
	}
}

func (l *Loader) exclusively(ctx context.Context, do func() error) error {
	select {
	case l.busy <- struct{}{}:
		defer func() { <-l.busy }()
		return do()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Open reads the source, and makes its users the table's initial ones.
func (l *Loader) Open() error {
	before, _ := l.state()
	if err := before.source.ValidateForNewNode(); err != nil && l.joining {
		return err
	}
	row, err := l.store.GetMeta(recordKey)
	if err != nil {
		return err
	}
	if err := l.openPassword(); err != nil {
		return err
	}
	if err := l.read(before.source); err != nil {
		return err
	}
	r := decode[record](row)
	if file, _ := l.state(); file.digest != "" {
		// A first file is known to be new only if the node has run this release without one.
		mayBeOld := l.joining || r.Started == "" && l.situation().requirePass.record.Origin != fromRecord
		r, l.resumed = r.afterStart(file, mayBeOld), file.digest == r.Started
	}
	l.savedRows[recordKey] = row
	l.setRecord(r)
	if l.joining { // once the node has joined, only the records tell that its settings came with a new disk
		return l.saveRecords()
	}
	return nil
}

// Reload reads the source again: its users become the table's initial ones, and are compared with
// the cluster's, but not applied. It does nothing if next names another ACL file, which needs a restart.
func (l *Loader) Reload(next Source) error {
	if file, _ := l.state(); next.File != file.source.File {
		return nil
	}
	defer l.wake()
	return l.read(next)
}

func (l *Loader) read(source Source) error {
	file, err := source.read(l.parser())
	if err != nil {
		return err
	}
	var first []byte
	if !source.isSet() {
		file.digest = ""
	} else if !file.empty {
		first = encode(history{}.with(file.digest, file.users))
	}
	l.mu.Lock()
	l.mu.file = file
	l.mu.Unlock()
	l.table.SetInitial(file.users, first)
	return nil
}

// Load is ACL LOAD: it replaces all users of the cluster, or changes nothing. It reads the ACL file
// anew, or takes the user lines as of the start or the last Reload.
func (l *Loader) Load(ctx context.Context) error {
	last, _ := l.state()
	if !last.source.isSet() {
		return aclcmd.ErrNoFile
	}
	return l.exclusively(ctx, func() error {
		file, err := last.source.read(l.parser())
		if err != nil {
			return err
		}
		_, err = l.change(ctx, func(s situation) (situation, error) {
			s.file = file
			s.users = s.users.Load(s.fileUsers())
			s.history = s.history.with(file.digest, s.users)
			s.history.Overridden = nil // the operator has chosen
			return s, nil
		})
		if err == nil {
			l.finish(file)
		}
		return err
	})
}

// finish settles the file of a command that has taken effect.
func (l *Loader) finish(file content) {
	if l.settle(file); l.saveRecords() != nil {
		l.wake() // Run reports the error, and tries again
	}
}

// Save is ACL SAVE: it replaces the ACL file with the cluster's users.
func (l *Loader) Save() error {
	last, _ := l.state()
	if last.source.File == "" {
		return aclcmd.ErrNoFile
	}
	ctx := context.Background()
	return l.exclusively(ctx, func() error {
		if _, state := l.table.Users(); !state.Learnt() {
			return errors.New("this node has not received the cluster's users yet")
		}
		if err := l.reconcilePassword(ctx); err != nil {
			return err
		}
		users, _ := l.table.Users()
		var text strings.Builder
		for u := range users.All() {
			text.WriteString(l.parser().Commands.FormatLine(u) + "\n")
		}
		file, err := last.source.parse(l.parser(), acl.SplitLines(last.source.File, text.String()))
		if err != nil {
			return err // the node would not start with this file
		}
		_, r := l.state()
		r.Saving = file.digest // after a crash, the next start must not take the saved file for a change
		l.setRecord(r)
		if err := l.saveRecords(); err != nil {
			return err
		}
		if err := atomicfile.Replace(last.source.File, []byte(text.String())); err != nil {
			return err
		}
		l.finish(file)
		l.recordSaved(ctx)
		return nil
	})
}

// recordSaved makes a saved file the cluster's latest. Else an edit that leads back to the file
// before it would seem to be applied already. A file is worth saving without a majority too.
func (l *Loader) recordSaved(ctx context.Context) {
	if !l.fileSituation().isUnrecorded() {
		return
	}
	_, err := l.change(ctx, func(s situation) (situation, error) {
		if s.isUnrecorded() {
			s = s.afterStart()
		}
		return s, nil
	})
	if err != nil {
		l.log.Warn("the cluster learns of the saved file only at this node's next start", "err", err)
	}
}
