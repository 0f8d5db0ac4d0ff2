package userfile

import (
	"bytes"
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

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/aclcmd"
	"github.com/dynaring/dynaring/resp/login"
)

// table is a Table in memory, which refuses changes while refusing is set.
type table struct {
	users    atomic.Pointer[acl.Users]
	changed  atomic.Bool
	refusing atomic.Bool
}

func (t *table) Users() (*acl.Users, login.State) { return t.users.Load(), login.Current }
func (t *table) Changed() bool                    { return t.changed.Load() }

func (t *table) Learnt() <-chan struct{} {
	learnt := make(chan struct{})
	close(learnt)
	return learnt
}

func (t *table) SetInitial(u *acl.Users) {
	if !t.Changed() {
		t.users.Store(u)
	}
}

func (t *table) Seed(ctx context.Context) error {
	return t.ChangeUsers(ctx, func(u *acl.Users) (*acl.Users, error) { return u, nil })
}

func (t *table) ChangeUsers(_ context.Context, change func(*acl.Users) (*acl.Users, error)) error {
	if t.refusing.Load() {
		return errors.New("no majority")
	}
	next, err := change(t.users.Load())
	if err == nil {
		t.users.Store(next)
		t.changed.Store(true)
	}
	return err
}

// rig is a table, an ACL file and a log.
type rig struct {
	*testing.T
	table
	source Source
	parser acl.Parser
	log    bytes.Buffer
}

func newRig(t *testing.T, text string) *rig {
	r := &rig{T: t, source: Source{File: filepath.Join(t.TempDir(), "users.acl")}, parser: acl.Parser{Commands: new(acl.Catalog)}}
	r.users.Store(acl.Initial())
	r.write(text)
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) write(text string) { r.must(os.WriteFile(r.source.File, []byte(text), 0o600)) }

func (r *rig) open() *Loader {
	r.Helper()
	l := New(Options{Source: r.source, Table: r, Parser: func() acl.Parser { return r.parser }, Logger: slog.New(slog.NewTextHandler(&r.log, nil))})
	r.must(l.Open())
	return l
}

func (r *rig) delete(name string) {
	r.must(r.ChangeUsers(r.Context(), func(u *acl.Users) (*acl.Users, error) { return u.Without(name) }))
}

// wantLogins checks which of the passwords 1 to 3 each user accepts.
func (r *rig) wantLogins(want string) {
	r.Helper()
	var got []string
	for u := range r.users.Load().All() {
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
		r.refusing.Store(true)
		time.AfterFunc(time.Minute, func() { r.refusing.Store(false) })
		l := r.open()
		r.wantLogins("ann:1 default:123")
		r.must(l.Run(t.Context()))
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

// Neither a start nor a SIGHUP changes users that have been seeded; both warn.
func TestTheClusterWins(t *testing.T) {
	t.Parallel()
	r := newRig(t, "user ann on >1")
	l := r.open()
	r.write("user ann on >1\nuser bob on >1")
	r.must(l.Reload(r.source))
	r.must(l.Run(t.Context()))
	r.delete("ann")
	l = r.open()
	r.must(l.Run(t.Context()))
	r.write("user ann on >1\nuser bob on >2")
	r.must(l.Reload(r.source))
	r.wantLogins("bob:1 default:123")
	if log := r.log.String(); !strings.Contains(log, "users=ann\n") || !strings.Contains(log, "users=ann,bob\n") {
		t.Errorf("log:\n%s", log)
	}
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
	r.delete("cy")
	r.must(l.Load(t.Context()))
	r.wantLogins("bob:2 cy:3 default:123")
}

// ACL LOAD takes user lines too, but never the hash of requirepass.
func TestLoadOfUserLines(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.source = Source{}
	l := r.open()
	r.delete("nobody")
	if err := l.Load(t.Context()); !errors.Is(err, aclcmd.ErrNoFile) {
		t.Errorf("without lines: %v", err)
	}
	hash := fmt.Sprintf("#%x", sha256.Sum256([]byte("1")))
	r.must(l.Reload(Source{Lines: acl.SplitLines("redis.conf", "user default on >2 "+hash), RequirePassHash: hash}))
	r.must(l.Load(t.Context()))
	r.wantLogins("default:2")
}

func TestOptionalUsersMayBeUnreadable(t *testing.T) {
	t.Parallel()
	r := newRig(t, "user ann +json.get")
	r.source.Optional = true
	r.open()
	if !strings.Contains(r.log.String(), "users.acl:1") {
		t.Errorf("log:\n%s", &r.log)
	}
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
