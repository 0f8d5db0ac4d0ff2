package admin

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/backup"
	"github.com/dynaring/dynaring/resp/topology"
)

// SHUTDOWN stops the process, and closes the connection without a reply. SAVE, BGSAVE and
// BGREWRITEAOF sync the disk, and report a failure.
func TestShutdownAndSave(t *testing.T) {
	stops, syncs := 0, 0
	var fails error
	s := serve(t, topology.PlainView, Options{Process: Process{
		Stop: func() { stops++ }, Sync: func() error { syncs++; return fails },
	}})
	s.now.Add(time.Minute.Milliseconds())
	s.expect(
		"SAVE", "+OK\r\n", "BGSAVE", "+Background saving started\r\n", "BGSAVE schedule", "+Background saving started\r\n",
		"BGREWRITEAOF", "+Background append only file rewriting started\r\n", "LASTSAVE", ":1700000060\r\n",
	)
	if syncs != 4 {
		t.Errorf("%d syncs", syncs)
	}
	s.now.Add(time.Minute.Milliseconds())
	fails = errors.New("open /var/lib/secret: permission denied")
	s.expect("SAVE", "-ERR this node could not carry out the command: see its log\r\n", "LASTSAVE", ":1700000060\r\n")
	if got := s.say("INFO persistence"); !strings.Contains(got, "rdb_last_bgsave_status:err\r\n") {
		t.Errorf("%s", got)
	}
	s.server.CloseHeldSockets() // else the connections stay open
	for _, line := range []string{"SHUTDOWN", "SHUTDOWN NOSAVE", "shutdown save now force"} {
		if got := s.say("PING", line, "PING"); got != "+PONG\r\n" {
			t.Errorf("%s: %q", line, got)
		}
	}
	if stops != 3 {
		t.Errorf("%d stops", stops)
	}
}

// fakeBackups have a destination, and end no backup by themselves.
type fakeBackups struct {
	state atomic.Pointer[backup.SaveState]
	dump  backup.DumpFile
}

func (b *fakeBackups) Dump() backup.DumpFile { return b.dump }

func (b *fakeBackups) SaveState() (backup.SaveState, bool) { return *b.state.Load(), true }

func (b *fakeBackups) StartBackup(context.Context) error {
	if !b.state.Load().Running.IsZero() {
		return backup.ErrSaveInProgress
	}
	b.state.Store(&backup.SaveState{Running: time.Unix(1700000000, 0)})
	return nil
}

func (b *fakeBackups) AcceptBackup(context.Context) {}

// With a destination, only a backup counts as a save.
func TestSavesAreBackups(t *testing.T) {
	t.Parallel()
	var backups fakeBackups
	backups.state.Store(&backup.SaveState{})
	s := serve(t, topology.PlainView, Options{Backups: &backups})
	wantInfo := func(fields ...string) {
		t.Helper()
		if got, want := s.say("INFO persistence"), strings.Join(fields, "\r\n"); !strings.Contains(got, want) {
			t.Errorf("%s\nlacks\n%s", got, want)
		}
	}
	s.now.Add(time.Minute.Milliseconds())
	const busy = "-ERR Background save already in progress\r\n"
	s.expect("SAVE", "+OK\r\n", "LASTSAVE", ":1700000000\r\n",
		"BGSAVE", "+Background saving started\r\n", "BGSAVE", busy, "BGSAVE SCHEDULE", busy)
	wantInfo("rdb_bgsave_in_progress:1", "rdb_last_save_time:1700000000", "rdb_last_bgsave_status:ok",
		"rdb_last_bgsave_time_sec:-1", "rdb_current_bgsave_time_sec:60", "rdb_saves:0")
	backups.state.Store(&backup.SaveState{Count: 1, Last: time.Unix(1700000030, 0), Took: 30 * time.Second, Failed: true})
	s.expect("LASTSAVE", ":1700000030\r\n")
	wantInfo("rdb_bgsave_in_progress:0", "rdb_last_save_time:1700000030", "rdb_last_bgsave_status:err",
		"rdb_last_bgsave_time_sec:30", "rdb_current_bgsave_time_sec:-1", "rdb_saves:1")
	wantInfo("aof_last_bgrewrite_status:ok")
}

// idleDump is a dump file whose saves begin, and never end.
type idleDump struct{ begun atomic.Int64 }

func (d *idleDump) Path() string                { return "/data/dump.rdb" }
func (d *idleDump) SaveState() backup.SaveState { return backup.SaveState{} }
func (d *idleDump) NoteSave()                   {}
func (d *idleDump) IsStale() bool               { return false }

func (d *idleDump) StartDump() (<-chan error, error) {
	d.begun.Add(1)
	return make(chan error), nil
}

// A backup neither keeps a job from its dump file, nor tells it that the file is ready.
func TestDumpFileComesBeforeBackups(t *testing.T) {
	t.Parallel()
	var dump idleDump
	backups := fakeBackups{dump: &dump}
	backups.state.Store(&backup.SaveState{Count: 1, Last: time.Unix(1700000030, 0), Running: time.Unix(1700000040, 0)})
	s := serve(t, topology.PlainView, Options{Backups: &backups})
	s.expect("BGSAVE", "+Background saving started\r\n", "LASTSAVE", ":1700000000\r\n")
	if got := dump.begun.Load(); got != 1 {
		t.Errorf("%d saves have begun", got)
	}
}
