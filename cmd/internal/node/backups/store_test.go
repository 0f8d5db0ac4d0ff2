package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/rdb/rdbfile"
)

const testCluster = 0xabc

// emptyBackup returns the backup of a cluster without keys.
func emptyBackup(t *testing.T, cluster uint64) []byte {
	t.Helper()
	var file bytes.Buffer
	header := rdbfile.Header{Cluster: fmt.Sprintf("%016x", cluster), Promise: rdbfile.Promise{Moment: true}}
	if err := rdbfile.NewWriter(&file, header).Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// runJob backs up to a folder that keeps one backup. The export writes content, and ends with err.
func runJob(t *testing.T, folder string, second int64, content []byte, err error) error {
	t.Helper()
	target, parseErr := Settings{To: folder, Schedule: DefaultSchedule, Keep: 1}.parse()
	if parseErr != nil {
		t.Fatal(parseErr)
	}
	j := job{
		target: target, cluster: testCluster, began: time.Unix(second, 0), onProgress: func() {}, log: slog.New(slog.DiscardHandler),
		export: func(_ context.Context, w io.Writer, _ int) error {
			_, writeErr := w.Write(content)
			return errors.Join(writeErr, err)
		},
	}
	_, err = j.run(t.Context())
	return err
}

func listFolder(t *testing.T, folder string) []os.DirEntry {
	t.Helper()
	entries, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	return entries
}

func TestFailedBackupLeavesNoFileAndPrunesNone(t *testing.T) {
	t.Parallel()
	folder, good := t.TempDir(), emptyBackup(t, testCluster)
	if err := runJob(t, folder, 1, good, nil); err != nil {
		t.Fatal(err)
	}
	first := listFolder(t, folder)[0].Name()
	flipped := bytes.Replace(good, []byte("abc"), []byte("abd"), 1)
	for name, c := range map[string]struct {
		content []byte
		err     error
	}{
		"the export fails": {good, io.ErrUnexpectedEOF},
		"the file is cut":  {good[:len(good)-1], nil},
		"a bit is flipped": {flipped, nil},
	} {
		err := runJob(t, folder, 2, c.content, c.err)
		if left := listFolder(t, folder); err == nil || len(left) != 1 || left[0].Name() != first {
			t.Errorf("%s: %v, and the folder has %v", name, err, left)
		}
	}
}

func TestAnotherClustersBackupUnderOurNameIsNotPruned(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	err := errors.Join(
		runJob(t, folder, 1, emptyBackup(t, testCluster+1), nil),
		runJob(t, folder, 2, emptyBackup(t, testCluster), nil),
		runJob(t, folder, 3, emptyBackup(t, testCluster), nil),
	)
	if left := listFolder(t, folder); err != nil || len(left) != 2 {
		t.Errorf("%v, and the folder has %v", err, left)
	}
}
