package blackbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/storage/testenv"
)

// previousFile names the commit of the previous release.
const previousFile = "cmd/internal/test/blackbox/testdata/previous"

// The previous release, its data format and its peer protocol, and the protocol of this program.
const (
	previousRelease  = "0.15"
	previousFormat   = 9
	previousProtocol = 10
	newestProtocol   = previousProtocol + 1
)

// make release-check runs this test first, so that no compiler runs beside the tests that judge real time.
func TestPreviousReleaseBuilds(t *testing.T) {
	testenv.Long(t)
	previousProgram(t)
}

// buildPrevious lets all tests share one build.
var buildPrevious = sync.OnceValues(func() (string, error) {
	commit, err := previousCommit()
	if err != nil {
		return "", err
	}
	return launch.BuildCommit(root, commit)
})

// previousProgram returns the path of the previous release's dynaring. Without git's history the test
// is skipped, except at the long level: make release-check must run every test that uses this program.
func previousProgram(t *testing.T) string {
	t.Helper()
	testenv.Medium(t)
	program, err := buildPrevious()
	if errors.Is(err, launch.ErrNoCommit) && !testenv.IsLong() {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	return program
}

// previousCommit returns what the file says, without its comments.
func previousCommit() (string, error) {
	text, err := os.ReadFile(filepath.Join(root, previousFile))
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			if len(line) != 40 {
				return "", fmt.Errorf("%s: %q is not a full commit id", previousFile, line)
			}
			return line, nil
		}
	}
	return "", fmt.Errorf("%s names no commit", previousFile)
}
