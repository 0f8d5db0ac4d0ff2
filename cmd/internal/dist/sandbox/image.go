package sandbox

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/dynaring/dynaring/cmd/internal/dist/image"
	"github.com/dynaring/dynaring/cmd/internal/dist/release"
)

const serverModule = "github.com/dynaring/dynaring"

// loadImage reads the image from its archive, as `docker load` does.
var loadImage = sync.OnceValues(func() (v1.Image, error) {
	if path := os.Getenv("DYNARING_TEST_IMAGE"); path != "" {
		return tarball.ImageFromPath(path, nil)
	}
	binary, err := compileProgram()
	if err != nil {
		return nil, err
	}
	program := release.Program{Platform: release.Platform{OS: "linux", Arch: runtime.GOARCH}, Binary: binary}
	var archive bytes.Buffer
	if err := image.Write(&archive, &release.Release{Version: "test"}, program); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }
	return tarball.Image(open, nil)
})

// compileProgram returns a static binary. Unlike a release's, it is linked from the packages that
// other tests have compiled already: turning cgo off would take minutes.
func compileProgram() ([]byte, error) {
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", serverModule).Output()
	if err != nil {
		return nil, fmt.Errorf("finding the server's module: %w", err)
	}
	dir, err := os.MkdirTemp("", "dynaring-sandbox-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "dynaring")
	build := exec.Command("go", "build", "-ldflags=-s -w -extldflags=-static", "-o", path, "./cmd/dynaring")
	build.Dir = strings.TrimSpace(string(root))
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, out)
	}
	return os.ReadFile(path)
}
