package blackbox

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
)

const (
	backupStored = "backup stored and verified"
	saveStarted  = "Background saving started"
)

// ownBackups returns the paths of the backups that clusters have made of themselves, oldest first.
func ownBackups(folder string) []string {
	paths, _ := filepath.Glob(filepath.Join(folder, "dynaring-*.auto.rdb"))
	return paths
}

// saveInfo returns a field of INFO persistence.
func (s *server) saveInfo(field string) string {
	info, _ := s.try("INFO", "persistence")
	_, rest, _ := strings.Cut(fmt.Sprint(info), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// awaitSaveInfo waits until a field of INFO persistence has a value.
func (s *server) awaitSaveInfo(field, want string) {
	s.t.Helper()
	eventually(s.t, s.name+" has "+field+":"+want, func() error {
		if got := s.saveInfo(field); got != want {
			return fmt.Errorf("it is %q", got)
		}
		return nil
	})
}

// awaitBackups waits until the node has made n further backups.
func (s *server) awaitBackups(n int) {
	s.t.Helper()
	want := strings.Count(s.log(), backupStored) + n
	eventually(s.t, s.name+" makes backups", func() error {
		if got := strings.Count(s.log(), backupStored); got < want {
			return fmt.Errorf("%d of %d", got, want)
		}
		return nil
	})
}

// awaitStatusText waits until cluster status ends with a code, and its output matches a pattern.
func (s *server) awaitStatusText(code int, pattern string) {
	s.t.Helper()
	eventually(s.t, "the status matches "+pattern, func() error {
		if o := dynaring(s.t, "cluster", "status", "-a", s.addr()); o.code != code || !regexp.MustCompile(pattern).MatchString(o.stdout) {
			return fmt.Errorf("%v", o)
		}
		return nil
	})
}

// saveAndWait sends BGSAVE, and waits for the backup.
func (s *server) saveAndWait() {
	s.t.Helper()
	eventually(s.t, "BGSAVE begins a backup", func() error {
		_, err := s.try("BGSAVE") // a retry may be in progress
		return err
	})
	s.awaitSaveInfo("rdb_bgsave_in_progress", "0")
}

// saveMoment makes backups until one is one moment: on an overloaded machine a member may miss it.
func (s *server) saveMoment() {
	s.t.Helper()
	eventually(s.t, "a backup is one moment", func() error {
		s.saveAndWait()
		if line := fmt.Sprint(launch.AsMap(s.do("DCLUSTER", "STATUS"))["backup"]); !strings.HasSuffix(line, ".auto.rdb") {
			return errors.New(line)
		}
		return nil
	})
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Each node has a folder of its own. One node makes the backups, and the next when that is killed.
func TestScheduledBackupsOutliveTheirNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--backup-schedule", "1s", "--backup-keep", "2")
	folder := func(s *server) string { return filepath.Join(s.dir, "backups") }
	for _, s := range c.nodes {
		s.args = append(s.args, "--backup-to", folder(s))
	}
	c.found()
	c.n(2).do("SET", "greeting", "hello")
	c.n(1).awaitBackups(3)
	c.n(3).awaitStatusText(0, `(?s)^All is well.*\nLast backup: \d+s ago by n1, verified, 1 key: `)

	c.n(1).kill()
	c.n(2).awaitBackups(1)
	c.n(3).awaitStatusText(3, `ago by n2, verified, 1 key: .*not one moment`)
	if lost, next := ownBackups(folder(c.n(1))), ownBackups(folder(c.n(2))); len(lost) < 2 || len(next) == 0 {
		t.Errorf("n1 has %q, and n2 has %q", lost, next)
	}
}

// Only the cluster's own older backups are pruned, and a weaker one pushes out no moment.
func TestPruningSparesWhatIsNotReplaced(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	c := startCluster(t, 3, "--backup-to", folder, "--backup-schedule", "off", "--backup-keep", "1")
	s := c.n(1)
	s.saveMoment()
	first := ownBackups(folder)[0]
	content, err := os.ReadFile(first)
	if err != nil {
		t.Fatal(err)
	}
	own := strings.Join(strings.Split(filepath.Base(first), "-")[:2], "-")
	spared := map[string]string{
		"dump.rdb": string(content),
		own + "-20200101T000000.000Z-00000001.rdb":                                string(content), // by the command
		own + "-20200101T000000.000Z-00000002.bgsave.auto.rdb":                    "a stranger's",
		own + "-20200101T000000.000Z-00000003.bgsave.auto.rdb.saved":              string(content),
		own + "-29990101T000000.000Z-00000004.bgsave.auto.rdb":                    string(content), // by a wrong clock
		"dynaring-0123456789abcdef-20200101T000000.000Z-00000005.bgsave.auto.rdb": string(content),
		own + "-20200101T000000.000Z-00000006.auto.rdb":                           string(content), // scheduled, or of release 0.9.0
	}
	for name, text := range spared {
		putFile(t, filepath.Join(folder, name), text)
	}
	made := func() []string {
		return slices.DeleteFunc(ownBackups(folder), func(path string) bool { return spared[filepath.Base(path)] != "" })
	}
	s.saveMoment()
	moment := made()
	if len(moment) != 1 || moment[0] == first {
		t.Fatalf("after %s there are %q", first, moment)
	}

	c.n(3).kill()
	for range 2 {
		s.saveAndWait()
		s.awaitSaveInfo("rdb_last_bgsave_status", "ok")
	}
	if got := made(); len(got) != 2 || got[0] != moment[0] {
		t.Errorf("after %s and two weaker backups there are %q", moment[0], got)
	}
	for name := range spared {
		if _, err := os.Stat(filepath.Join(folder, name)); err != nil {
			t.Error(err)
		}
	}
}

// After a wrong FLUSHALL, BGSAVEs push out neither the scheduled backup nor the warning.
func TestBGSAVEsAfterAFlush(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	c := newCluster(t, 2, "--backup-keep", "1")
	c.n(1).args = append(c.n(1).args, "--backup-to", folder)
	c.found()
	s := c.n(2) // which has its BGSAVEs made by n1
	s.awaitSaveInfo("rdb_saves", "1")
	nightly, next := ownBackups(folder)[0], launch.AsMap(s.do("DCLUSTER", "BACKUPS"))["next"]
	s.do("MSET", "a", "1", "b", "2")
	s.saveAndWait()
	full := ownBackups(folder)[1]
	s.do("FLUSHALL")
	for range 3 {
		s.saveAndWait()
	}
	s.awaitStatusText(3, `^To do: the last backup has lost most keys: it has 0, and an earlier one has 2`)
	if files := ownBackups(folder); !slices.Contains(files, nightly) || !slices.Contains(files, full) {
		t.Errorf("the folder has %q", files)
	}
	s.do("DCLUSTER", "ACCEPTBACKUP")
	c.n(1).awaitStatusText(0, `^All is well`)
	if got := launch.AsMap(c.n(1).do("DCLUSTER", "BACKUPS"))["next"]; got != next {
		t.Errorf("the next scheduled backup has moved from %v to %v", next, got)
	}
}

// The nightly job of a Redis that was replaced in place sees a failure, until save-to renews its file.
func TestDumpFileOfAReplacedRedis(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf, dump := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "my.rdb")
	const old = "REDIS0010\xff"
	lines := fmt.Sprintf("dir %q\ndbfilename my.rdb\n", dir)
	putFile(t, conf, lines)
	putFile(t, dump, old)
	if err := os.Chmod(dump, 0o640); err != nil {
		t.Fatal(err)
	}
	s := newServer(t, "n1", freePorts(t, 1), "--config", conf)
	s.start()
	s.awaitStatusText(0, `^All is well`)
	s.do("SET", "after-the-move", "1")
	if _, err := s.try("BGSAVE"); err == nil {
		t.Error("BGSAVE succeeds without a destination")
	}
	if content, _ := os.ReadFile(dump); string(content) != old || s.saveInfo("rdb_last_bgsave_status") != "err" || s.saveInfo("rdb_saves") != "0" {
		t.Errorf("the file has %q, and INFO says %v", content, s.do("INFO", "persistence"))
	}
	s.terminate()
	s.start()
	s.awaitStatusText(3, `^To do: SAVE or BGSAVE at n1 has not updated the dump file: .*my.rdb is still the file of`)
	if err := os.Rename(dump, dump+".old"); err != nil {
		t.Fatal(err)
	}
	s.awaitStatusText(0, `^All is well`)

	s.terminate()
	putFile(t, conf, lines+"save-to my.rdb\n")
	if err := os.Rename(dump+".old", dump); err != nil {
		t.Fatal(err)
	}
	s.start()
	s.awaitStatusText(0, `^All is well`)
	if got := launch.AsMap(s.do("CONFIG", "GET", "dir", "dbfilename")); got["dir"] != dir || got["dbfilename"] != "my.rdb" {
		t.Errorf("CONFIG GET: %v", got)
	}
	s.do("BGSAVE")
	s.awaitSaveInfo("rdb_saves", "1")
	wantSummary(t, dynaring(t, "backup", dump, "--verify-only"), "1 key")
	s.do("SET", "later", "1")
	s.do("SAVE")
	wantSummary(t, dynaring(t, "backup", dump, "--verify-only"), "2 keys")
	if info, err := os.Stat(dump); err != nil || info.Mode() != 0o640 || s.saveInfo("rdb_last_bgsave_status") != "ok" {
		t.Errorf("the file is %v, %v, and INFO says %v", info, err, s.do("INFO", "persistence"))
	}

	s.terminate()
	written := time.Unix(1_700_000_000, 0)
	if err := os.Chtimes(dump, written, written); err != nil {
		t.Fatal(err)
	}
	s.start()
	if s.awaitStatusText(0, `^All is well`); s.do("LASTSAVE") != written.Unix() {
		t.Errorf("after a restart LASTSAVE is %v, not the time of the file", s.do("LASTSAVE"))
	}

	if err := errors.Join(os.Remove(dump), os.Mkdir(dump, 0o700)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.try("SAVE"); err == nil || s.saveInfo("rdb_last_bgsave_status") != "err" || s.saveInfo("rdb_saves") != "0" {
		t.Errorf("SAVE answers %v, and INFO says %v", err, s.do("INFO", "persistence"))
	}
	s.awaitStatusText(3, `^To do: SAVE or BGSAVE at n1 has not updated the dump file: .*not a regular file`)
	s.terminate()
	if err := os.Remove(dump); err != nil {
		t.Fatal(err)
	}
	s.start()
	s.awaitStatusText(3, `^To do: .* the last save before the node's restart has failed`)
}

// A restart repeats no backup, and a fork neither takes its original's backups for its own nor
// prunes them.
func TestBackupScheduleSurvivesARestartButNoFork(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s := newServer(t, "n1", freePorts(t, 1), "--backup-to", folder, "--backup-schedule", "300d", "--backup-keep", "1")
	s.start()
	s.awaitSaveInfo("rdb_saves", "1") // the first is due at once
	saved := s.do("LASTSAVE")
	s.terminate()
	s.start()
	s.awaitStatusText(0, `verified.*; next in 7\d\d\dh`)
	if got := s.do("LASTSAVE"); got != saved || strings.Count(s.log(), backupStored) != 1 {
		t.Errorf("LASTSAVE is %v after %v, and the log says:\n%s", got, saved, s.log())
	}
	s.terminate()
	if o := dynaring(t, "fork", "staging", s.dataDir()); o.code != 0 {
		t.Fatal(o)
	}
	s.start()
	s.awaitSaveInfo("rdb_saves", "1")
	if files := ownBackups(folder); len(files) != 2 {
		t.Errorf("the original and its fork have %q", files)
	}
}

// A destination from a redis.conf is bad from SIGHUP on, fails a backup, and recovers.
func TestBackupDestinationFailsAndRecovers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf, folder := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "my backups")
	putFile(t, conf, "maxclients 100\n")
	s := newServer(t, "n1", freePorts(t, 1), "--config", conf)
	s.start()
	s.awaitStatusText(0, `(?s)^All is well.*\nLast backup: none on record; scheduled backups are off, because no node that is up has --backup-to`)
	for _, parameter := range []string{"dir", "dbfilename", "backup-to"} {
		if _, err := s.try("CONFIG", "SET", parameter, dir); err == nil {
			t.Errorf("a client has set %s", parameter)
		}
	}
	wantMetric := func(name, want string) {
		t.Helper()
		if got := s.metrics().values["dynaring_backup_"+name]; got != want {
			t.Errorf("dynaring_backup_%s is %q, want %s", name, got, want)
		}
	}
	wantMetric("age_seconds", "-1")

	putFile(t, folder, "a file is in the way")
	putFile(t, conf, fmt.Sprintf("backup-to %q\r\nbackup-schedule off\r\n", folder))
	s.hangUp("SIGHUP: the settings were reloaded")
	s.awaitStatusText(3, `^To do: n1 cannot write backups to .*my backups.*not a directory`)
	s.saveAndWait()
	s.awaitSaveInfo("rdb_last_bgsave_status", "err")
	s.awaitStatusText(3, `^To do: the last backup failed at n1, and is retried: .*not a directory`)

	if err := os.Remove(folder); err != nil {
		t.Fatal(err)
	}
	s.awaitSaveInfo("rdb_last_bgsave_status", "ok")
	s.awaitStatusText(0, `^All is well`)
	wantMetric("problems", "0")
	if files := ownBackups(folder); len(files) != 1 {
		t.Errorf("the folder has %q", files)
	}
}

// hangingS3 lets uploads begin, and never takes their data.
type hangingS3 struct{ uploads atomic.Int64 } // that were begun and not aborted

func (h *hangingS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPost:
		h.uploads.Add(1)
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case http.MethodDelete:
		h.uploads.Add(-1)
		w.WriteHeader(http.StatusNoContent)
	case http.MethodPut:
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	default:
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	}
}

// BGSAVE at a node without a destination begins a backup at n1, which ends in the middle of it.
// Although there is no schedule, n2 then makes the backup.
func TestBGSAVEOutlivesItsNode(t *testing.T) {
	t.Parallel()
	for how, end := range map[string]func(*server){"killed": (*server).kill, "stopped": (*server).terminate} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			const secret = "not-to-be-shown"
			var bucket hangingS3
			s3, folder := httptest.NewServer(&bucket), t.TempDir()
			t.Cleanup(s3.Close)
			c := newCluster(t, 3, "--backup-schedule", "off")
			c.n(1).args = append(c.n(1).args, "--backup-to", "s3://bucket/prefix", "--s3-endpoint", s3.URL, "--s3-region", "here")
			c.n(1).env = append(c.n(1).env, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY="+secret)
			c.n(2).args = append(c.n(2).args, "--backup-to", folder)
			c.found()
			c.n(3).awaitStatusText(0, `\nLast backup: none on record\n`)

			if reply := c.n(3).do("BGSAVE", "SCHEDULE"); reply != saveStarted {
				t.Fatalf("BGSAVE: %v", reply)
			}
			c.n(2).awaitStatusText(0, `in progress at n1`)
			for _, s := range c.nodes {
				_, err := s.try("BGSAVE")
				if fmt.Sprint(err) != "ERR Background save already in progress" || s.saveInfo("rdb_bgsave_in_progress") != "1" {
					t.Errorf("%s: BGSAVE: %v; %v", s.name, err, s.do("INFO", "persistence"))
				}
			}
			end(c.n(1))
			for _, s := range c.nodes[1:] {
				s.awaitSaveInfo("rdb_saves", "1")
			}
			if a, b := c.n(2).do("LASTSAVE"), c.n(3).do("LASTSAVE"); a != b || len(ownBackups(folder)) != 1 {
				t.Errorf("LASTSAVE is %v and %v, and the folder has %q", a, b, ownBackups(folder))
			}
			if open := bucket.uploads.Load(); how == "stopped" && open != 0 {
				t.Errorf("n1 has left %d uploads", open)
			}
			if strings.Contains(c.n(1).log(), secret) {
				t.Error("the log has the secret key")
			}
		})
	}
}
