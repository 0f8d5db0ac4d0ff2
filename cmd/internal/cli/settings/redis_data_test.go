package settings

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/storage"
)

// redisDir returns a dir in which Redis has left a snapshot and append-only files.
func redisDir(t *testing.T) string {
	dir := t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte("REDIS0010\xff"), 0o600),
		os.WriteFile(filepath.Join(dir, "other.rdb"), []byte("REDIS0010\xff"), 0o600),
		os.Mkdir(filepath.Join(dir, "appendonlydir"), 0o700),
		os.WriteFile(filepath.Join(dir, "appendonlydir", "appendonly.aof.manifest"), nil, 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDataInRedisDirGetsAHintAtTheFirstStart(t *testing.T) {
	t.Parallel()
	dir := redisDir(t)
	read := func(line string) string {
		path := filepath.Join(dir, "redis.conf")
		if err := os.WriteFile(path, []byte("bind 127.0.0.1\ndir "+dir+"\n"+line), 0o600); err != nil {
			t.Fatal(err)
		}
		return whatServeReads(dir, []string{"--config", path})
	}
	for line, want := range map[string]string{
		"": "dump.rdb", "dbfilename other.rdb": "other.rdb", "appendonly yes": "appendonlydir", "dbfilename none": "appendonlydir",
	} {
		if got := read(line); !strings.Contains(got, "dynaring restore "+want+" -a ADDRESS") {
			t.Errorf("%q: %s", line, got)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "dynaring"), 0o700); err != nil {
		t.Fatal(err)
	}
	if got := read(""); strings.Contains(got, "restore") {
		t.Errorf("at the second start: %s", got)
	}
}

func TestDataOfRedisAsDataDirOrConfigGetsAHint(t *testing.T) {
	t.Parallel()
	for name, data := range map[string]string{"": "appendonlydir", "appendonlydir": "appendonlydir", "other.rdb": "other.rdb"} {
		dir := redisDir(t)
		path := filepath.Join(dir, name)
		if got := whatServeReads(dir, []string{"--config", path}); !strings.Contains(got, "dynaring restore "+data) {
			t.Errorf("--config %q: %s", name, got)
		}
		_, err := storage.Open(storage.Options{Dir: path})
		if err = ExplainDataDir(path, err); err == nil || !strings.Contains(err.Error(), "dynaring restore "+filepath.Join(dir, data)) {
			t.Errorf("--data-dir %q: %v", name, err)
		}
	}
}
