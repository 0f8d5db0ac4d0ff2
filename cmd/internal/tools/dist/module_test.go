package main

import (
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/zip"
)

// repositoryFile is a path in the repository, as a zip.File.
type repositoryFile string

func (f repositoryFile) Path() string                 { return string(f) }
func (f repositoryFile) Lstat() (fs.FileInfo, error)  { return os.Lstat(f.location()) }
func (f repositoryFile) Open() (io.ReadCloser, error) { return os.Open(f.location()) }
func (f repositoryFile) location() string             { return filepath.Join(repository, string(f)) }

// TestModuleCanBeInstalled checks what `go install …@VERSION` demands, and a build in a checkout
// does not: the module's zip is valid and has all that the program embeds, and go.mod replaces nothing.
func TestModuleCanBeInstalled(t *testing.T) {
	t.Parallel()
	tracked, err := exec.Command("git", "-C", repository, "ls-files", "-z", "-co", "--exclude-standard").Output()
	if err != nil {
		t.Skipf("not a git work tree: %v", err)
	}
	var files []zip.File
	for name := range strings.SplitSeq(strings.TrimSuffix(string(tracked), "\x00"), "\x00") {
		if _, err := repositoryFile(name).Lstat(); err == nil {
			files = append(files, repositoryFile(name))
		}
	}
	zipped, err := zip.CheckFiles(files)
	must(t, err)

	const format = `{{range .EmbedFiles}}{{$.ImportPath}}/{{.}}{{"\n"}}{{end}}`
	list, err := exec.Command("go", "-C", repository, "list", "-deps", "-buildvcs=false", "-f", format, "./cmd/dynaring").Output()
	must(t, err)
	embedded := 0
	for _, path := range strings.Fields(string(list)) {
		if name, ours := strings.CutPrefix(path, "github.com/dynaring/dynaring/"); ours {
			if embedded++; !slices.Contains(zipped.Valid, name) {
				t.Errorf("%s is embedded, but not in the module's zip", name)
			}
		}
	}
	if embedded == 0 {
		t.Error("go list shows no embedded file, not even VERSION")
	}

	mod, err := modfile.Parse("go.mod", []byte(readFile(t, repository+"/go.mod")), nil)
	must(t, err)
	if len(mod.Replace)+len(mod.Exclude) > 0 {
		t.Error("go install refuses a go.mod with replace or exclude")
	}
}

// The users of the client package get go-redis, and nothing of the server.
func TestClientModuleNeedsOnlyGoRedis(t *testing.T) {
	t.Parallel()
	mod, err := modfile.Parse("go.mod", []byte(readFile(t, repository+"/siblings/go.mod")), nil)
	must(t, err)
	for _, required := range mod.Require {
		if !required.Indirect && required.Mod.Path != "github.com/redis/go-redis/v9" {
			t.Errorf("siblings/go.mod requires %s", required.Mod.Path)
		}
	}
	if len(mod.Replace)+len(mod.Exclude) > 0 {
		t.Error("replace and exclude would not hold for the users of siblings/go.mod")
	}
}
