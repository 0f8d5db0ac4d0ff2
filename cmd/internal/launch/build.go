package launch

import (
	"fmt"
	"os/exec"
	"slices"
)

// Build compiles the dynaring of a source tree to an absolute path. An empty version is that of the
// source. All builds have the same flags, so that they share compiled packages: with the compiler's
// profile, every package would be compiled a second time.
func Build(source, binary, version string, flags ...string) error {
	args := []string{"-C", source, "build", "-pgo=off", "-o", binary, "-ldflags", "-w -X main.version=" + version}
	if out, err := exec.Command("go", slices.Concat(args, flags, []string{"./cmd/dynaring"})...).CombinedOutput(); err != nil {
		return fmt.Errorf("go build in %s: %w\n%s", source, err, out)
	}
	return nil
}
