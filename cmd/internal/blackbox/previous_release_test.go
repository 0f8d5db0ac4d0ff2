package blackbox

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// previousFile names the commit of the previous release.
const previousFile = "cmd/internal/blackbox/testdata/previous"

// beforeLists is the last release without lists, sorted sets and streams. This program opens its data
// directories, but shares no protocol version with it.
const beforeLists = "b89b0c0ab42c0c5b576a86d8c29d1e8a36d1035c"

// previousBinary returns the path of the previous release's dynaring.
func previousBinary(t *testing.T) string {
	t.Helper()
	return binaryOf(t, previousCommit(t))
}

// binaryOf returns the path of the dynaring of an earlier commit. It is built
// from the repository's history, once, and kept in the user's cache for all clones.
// The test is skipped where there is no history.
func binaryOf(t *testing.T, commit string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = filepath.Join(root, "bin")
	}
	kept := filepath.Join(cache, "dynaring-test", "previous-"+commit[:12]+"-"+runtime.Version())
	if _, err := os.Stat(kept); err == nil {
		return kept
	}
	if out, err := inRepository("git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		t.Skipf("an earlier release cannot be built: its commit %s is not in this copy of the source (%v: %s); run this test in a full clone", commit, err, out)
	}
	if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
		t.Fatal(err)
	}
	source := t.TempDir()
	archive := filepath.Join(source, "source.tar")
	if out, err := inRepository("git", "archive", "--output", archive, commit); err != nil {
		t.Fatalf("git archive: %v\n%s", err, out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", source).CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
	// Each build writes to a name of its own, so that several may run at once; the last stays.
	fresh := fmt.Sprintf("%s.%d", kept, os.Getpid())
	// The flags are those of all other builds, so that packages which both releases use are
	// compiled already.
	cmd := exec.Command("go", "build", "-pgo=off", "-ldflags", "-w -X main.version=previous", "-o", fresh, "./cmd/dynaring")
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build an earlier release: %v\n%s", err, out)
	}
	if err := os.Rename(fresh, kept); err != nil {
		t.Fatal(err)
	}
	return kept
}

// previousCommit returns what the file says, without its comments.
func previousCommit(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, previousFile))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			if len(line) != 40 {
				t.Fatalf("%s: %q is not a full commit id", previousFile, line)
			}
			return line
		}
	}
	t.Fatalf("%s names no commit", previousFile)
	return ""
}

// inRepository runs a command in the repository's folder.
func inRepository(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	return string(bytes.TrimSpace(out)), err
}
