package blackbox

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/launch"
	"github.com/dynaring/dynaring/storage/testenv"
)

// previousFile names the commit of the previous release.
const previousFile = "cmd/internal/blackbox/testdata/previous"

// The commits of earlier releases.
const (
	// protocol7 is release 0.12.0.
	protocol7 = "5c079c748a12feb3c07449ba4c9729957e4eb322"
	// protocol6 is release 0.11.0.
	protocol6 = "33fa4a8b772e6501047fa4a4b0603178948ab8d7"
	// protocol5 is release 0.10.0, the last without renewals.
	protocol5 = "3ac5f87528b25ae15242ab35d152dd1fa261cb42"
	// protocol4 is release 0.9.0, the last without sites.
	protocol4 = "c320fe1d271e04d3c356fc5296a5ae817a83569c"
	// protocol3 is the last release without users and backups.
	protocol3 = "cdbb27bd1204aa90894540d24f63981c2cf4f05a"
	// beforeLists is the last release without lists, sorted sets and streams.
	beforeLists = "b89b0c0ab42c0c5b576a86d8c29d1e8a36d1035c"
)

// releaseBuilds has a func() (string, error) for each commit, so that tests share one build of it.
var releaseBuilds sync.Map

// binaryOf returns the path of the dynaring of an earlier commit. The test is skipped where there is
// no history. CI has the time to compile only the previous release,
// so a test that needs another is left to make test-long.
func binaryOf(t *testing.T, commit string) string {
	t.Helper()
	testenv.Medium(t)
	if commit != previousCommit(t) {
		testenv.Long(t)
	}
	build, _ := releaseBuilds.LoadOrStore(commit, sync.OnceValues(func() (string, error) { return buildRelease(commit) }))
	program, err := build.(func() (string, error))()
	if errors.Is(err, errNoHistory) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	return program
}

var errNoHistory = errors.New("an earlier release cannot be built: run this test in a full clone")

// buildRelease builds a commit from the repository's history, and keeps the program in the user's
// cache for all clones.
func buildRelease(commit string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = filepath.Join(root, "bin")
	}
	kept := filepath.Join(cache, "dynaring-test", "previous-"+commit[:12]+"-"+runtime.Version())
	if _, err := os.Stat(kept); err == nil {
		return kept, nil
	}
	if out, err := inRepository("git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		return "", fmt.Errorf("%w: commit %s: %w: %s", errNoHistory, commit, err, out)
	}
	if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
		return "", err
	}
	source, err := os.MkdirTemp("", "release-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	archive := filepath.Join(source, "source.tar")
	if out, err := inRepository("git", "archive", "--output", archive, commit); err != nil {
		return "", fmt.Errorf("git archive: %w\n%s", err, out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("tar: %w\n%s", err, out)
	}
	// Each process writes to a name of its own, so that several may build at once; the last stays.
	fresh := fmt.Sprintf("%s.%d", kept, os.Getpid())
	if err := launch.Build(source, fresh, "previous"); err != nil {
		return "", err
	}
	return kept, os.Rename(fresh, kept)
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
