package userfile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/aclcmd"
	"github.com/dynaring/dynaring/resp/acl/login"
)

var errFault = errors.New("no majority")

// faults fail one of the next writes, to the table or to a disk, and all after it, as a crash does.
type faults struct {
	in     int  // how many writes are left up to the first that fails; 0: none does
	lands  bool // that one takes effect
	failed atomic.Bool
}

func (f *faults) write(do func()) error {
	if f.failed.Load() {
		return errFault
	}
	if f.in--; f.in != 0 {
		do()
		return nil
	}
	if f.failed.Store(true); f.lands {
		do()
	}
	return errFault
}

// register is the cluster's users in memory.
type register struct {
	faults
	users   *acl.Users // nil: never changed
	history []byte
}

// table is one node's Table and Store.
type table struct {
	*register
	initial        *acl.Users
	initialHistory []byte
	rows           map[string][]byte
	stale          *register // what the node goes by while it reaches no majority
}

func (t *table) Changes() <-chan struct{}           { return nil }
func (t *table) Changed() bool                      { return t.users != nil }
func (t *table) SetInitial(u *acl.Users, h []byte)  { t.initial, t.initialHistory = u, h }
func (t *table) GetMeta(key string) ([]byte, error) { return t.rows[key], nil }
func (t *table) PutMeta(key string, value []byte) error {
	return t.write(func() { t.rows[key] = value })
}

func (t *table) Users() (*acl.Users, login.State) {
	if t.stale != nil {
		return t.stale.users, login.LastKnown
	}
	return cmp.Or(t.users, t.initial), login.Current
}

func (t *table) History() (*acl.Users, []byte) {
	known := cmp.Or(t.stale, t.register)
	if known.users == nil {
		return t.initial, t.initialHistory
	}
	return known.users, known.history
}

func (t *table) Learnt() <-chan struct{} {
	learnt := make(chan struct{})
	close(learnt)
	return learnt
}

func (t *table) Seed(ctx context.Context) error {
	return t.ChangeWithHistory(ctx, func(u *acl.Users, h []byte) (*acl.Users, []byte, error) { return u, h, nil })
}

func (t *table) ChangeWithHistory(_ context.Context, change func(*acl.Users, []byte) (*acl.Users, []byte, error)) error {
	if t.stale != nil {
		return errFault
	}
	users, history, err := change(t.History())
	if err != nil {
		return err
	}
	return t.write(func() { t.users, t.history = users, history })
}

// rig is a node: a table, an ACL file and a log.
type rig struct {
	rapid.TB
	table
	source       Source
	requirePass  string
	allConnected func() bool
	joining      bool // at the next start
	parser       acl.Parser
	log          bytes.Buffer
	loader       *Loader
	done         progress
}

func newRig(t *testing.T, text string) *rig {
	return newMember(t, new(register), filepath.Join(t.TempDir(), "users.acl"), text)
}

func newMember(t rapid.TB, cluster *register, file, text string) *rig {
	r := &rig{TB: t, source: Source{File: file}, parser: acl.Parser{Commands: new(acl.Catalog)}}
	r.table = table{register: cluster, initial: acl.Initial()}
	r.wipe()
	r.write(text)
	return r
}

// wipe gives the node a new disk.
func (r *rig) wipe() { r.rows, r.joining = map[string][]byte{}, true }

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) write(text string) { r.must(os.WriteFile(r.source.File, []byte(text), 0o600)) }

func (r *rig) open() *Loader {
	r.Helper()
	r.done = progress{}
	r.loader = New(Options{
		Source: r.source, RequirePass: r.requirePass, Joining: r.joining, AllConnected: r.allConnected,
		Table: &r.table, Store: &r.table, Parser: func() acl.Parser { return r.parser },
		Logger: slog.New(slog.NewTextHandler(&r.log, nil)),
	})
	r.must(r.loader.Open())
	r.joining = false
	return r.loader
}

// reconcile is one turn of Run.
func (r *rig) reconcile() error { return r.loader.reconcile(context.Background(), &r.done) }

// restartWith restarts the node with a file.
func (r *rig) restartWith(text string) {
	r.Helper()
	r.write(text)
	r.open()
	r.must(r.reconcile())
}

// setUser is ACL SETUSER.
func (r *rig) setUser(name string, rules ...string) {
	r.must(r.loader.ChangeUsers(context.Background(), func(u *acl.Users) (*acl.Users, error) { return r.parser.SetUser(u, name, rules...) }))
}

// wantRefusal restarts the node with a file that must stop it.
func (r *rig) wantRefusal(text string, why Problem) {
	r.Helper()
	r.write(text)
	r.open()
	if err := r.reconcile(); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), string(why)) {
		r.Errorf("the start ends with %v, want %q", err, why)
	}
}

func (r *rig) wantProblem(want Problem) {
	r.Helper()
	if got := r.loader.Problem(); got != want {
		r.Errorf("the problem is %q, want %q", got, want)
	}
}

// wantLogins checks which of the passwords 1 to 3 each user accepts.
func (r *rig) wantLogins(want string) {
	r.Helper()
	var got []string
	users, _ := r.Users()
	for u := range users.All() {
		login := u.Name() + ":"
		for _, password := range []string{"1", "2", "3"} {
			if u.Accepts([]byte(password)) {
				login += password
			}
		}
		got = append(got, login)
	}
	if strings.Join(got, " ") != want {
		r.Errorf("users are %v, want %s", got, want)
	}
}

func TestSeedWaitsForTheCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "user ann on >1")
		l := r.open()
		r.in = 2 // after the record
		time.AfterFunc(time.Minute, func() { r.failed.Store(false) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		r.wantLogins("ann:1 default:123")
		r.must(l.Run(ctx))
		if log := r.log.String(); !r.Changed() || strings.Count(log, "WARN") != 1 || !strings.Contains(log, "no majority") {
			t.Errorf("changed: %v, log:\n%s", r.Changed(), log)
		}
	})
}

func TestEmptyFileDoesNotSeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "# nobody yet\n")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if r.must(r.open().Run(ctx)); r.Changed() {
			t.Error("the seed is used up")
		}
	})
}

func TestLoadAndSave(t *testing.T) {
	t.Parallel()
	r := newRig(t, "user ann on >1")
	l := r.open()
	r.write("user bob on >2\nuser cy on >my s3cret")
	if err := l.Load(t.Context()); err == nil || !strings.Contains(err.Error(), "users.acl:2: ") || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got %v", err)
	}
	r.wantLogins("ann:1 default:123")
	r.write("user bob on >2 >s3cret ~caf\xe9\u00a0x\nuser cy on >3")
	r.must(l.Load(t.Context()))
	r.write("")
	r.must(l.Save())
	if text, _ := os.ReadFile(r.source.File); bytes.Contains(text, []byte("s3cret")) {
		t.Errorf("saved %s", text)
	}
	r.setUser("cy", "off")
	r.must(l.Load(t.Context()))
	r.wantLogins("bob:2 cy:3 default:123")
}

// ACL LOAD takes user lines too, but never the hash of requirepass.
func TestLoadOfUserLines(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.source = Source{}
	l := r.open()
	r.setUser("nobody")
	if err := l.Load(t.Context()); !errors.Is(err, aclcmd.ErrNoFile) {
		t.Errorf("without lines: %v", err)
	}
	hash := fmt.Sprintf("#%x", sha256.Sum256([]byte("1")))
	r.must(l.Reload(Source{Lines: acl.SplitLines("redis.conf", "user default on >2 "+hash), RequirePassHash: hash}))
	r.must(l.Load(t.Context()))
	r.wantLogins("default:2")
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	const text = "# größer\nuser ann on >1\n\nuser bob on >2\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{
		text, "\ufeff" + text, wide, strings.TrimSpace(text), strings.ReplaceAll(text, " ", " \t"),
		strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", "\r"),
	} {
		r := newRig(t, file)
		r.open()
		r.wantLogins("ann:1 bob:2 default:123")
	}
	for file, want := range map[string]string{
		wide[2:]:                     "users.acl:2: it has a zero byte",
		"\nuser ann on >1\u00a0~*":   "users.acl:2: it has a no-break space",
		"user ann on\n>s3cret +@all": "users.acl:2: the line should start with user",
	} {
		if err := newRig(t, file).source.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", file, err, want)
		}
	}
}
