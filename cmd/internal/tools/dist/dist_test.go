package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/tools/txtar"

	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	repository = "../../../.."
	platform   = "linux/" + runtime.GOARCH
)

// newStandIn returns a source tree with the real packaging, but a program that compiles in seconds.
func newStandIn(t *testing.T) string {
	t.Helper()
	archive, err := txtar.ParseFile("testdata/stand-in.txtar")
	must(t, err)
	source, err := txtar.FS(archive)
	must(t, err)
	root := t.TempDir()
	must(t, os.CopyFS(root, source))
	for _, dir := range []string{"packaging", "docs"} {
		must(t, os.CopyFS(filepath.Join(root, dir), os.DirFS(filepath.Join(repository, dir))))
	}
	return root
}

// buildRelease builds a source tree for this machine's architecture, and returns the directory of
// the release.
func buildRelease(t *testing.T, root string, flags ...string) string {
	t.Helper()
	out := t.TempDir()
	must(t, run(t.Context(), append([]string{"-root", root, "-out", out, "-platforms", platform}, flags...)))
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// findFile returns the one file in a directory that matches a pattern.
func findFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s matches %v, %v", pattern, found, err)
	}
	return found[0]
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

// runProgram returns the output of a program that must succeed.
func runProgram(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(testenv.Need(t, name), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// matchLines checks that each pattern matches a whole line of a text, apart from its indentation.
func matchLines(text string, patterns []string) error {
	for _, pattern := range patterns {
		if !regexp.MustCompile(`(?m)^ *` + pattern + `$`).MatchString(text) {
			return fmt.Errorf("no line matches %q", pattern)
		}
	}
	return nil
}

func wantLines(t *testing.T, text string, patterns ...string) {
	t.Helper()
	if err := matchLines(text, patterns); err != nil {
		t.Errorf("%v in\n%s", err, text)
	}
}

// TestSameBytes is not parallel, because the umask and the environment belong to the process.
func TestSameBytes(t *testing.T) {
	first := readFile(t, filepath.Join(buildRelease(t, newStandIn(t)), checksumFile))

	defer syscall.Umask(syscall.Umask(0o077))
	for name, value := range map[string]string{
		"TMPDIR": t.TempDir(), "SOURCE_DATE_EPOCH": "1234567890", "TZ": "Asia/Tokyo",
		"CGO_ENABLED": "1", "GOFLAGS": "-tags=other", "GOAMD64": "v2", "GOARM64": "v8.1",
	} {
		t.Setenv(name, value)
	}
	root := newStandIn(t)
	runProgram(t, "git", "init", "--quiet", root)
	if second := readFile(t, filepath.Join(buildRelease(t, root), checksumFile)); second != first {
		t.Errorf("first build:\n%s\nsecond build:\n%s", first, second)
	}
}

func TestContents(t *testing.T) {
	t.Parallel()
	out := buildRelease(t, newStandIn(t))

	t.Run("checksums", func(t *testing.T) {
		files, err := os.ReadDir(out)
		must(t, err)
		var want strings.Builder
		for _, f := range files {
			if f.Name() != checksumFile {
				fmt.Fprintf(&want, "%x  %s\n", sha256.Sum256([]byte(readFile(t, filepath.Join(out, f.Name())))), f.Name())
			}
		}
		if got := readFile(t, filepath.Join(out, checksumFile)); got != want.String() {
			t.Errorf("got\n%swant\n%s", got, &want)
		}
	})
	t.Run("licenses", func(t *testing.T) {
		text := readFile(t, findFile(t, out, "*_licenses.txt"))
		wantLines(t, text, `Go 1\.\d+.*: LICENSE`, `example.com/linked v1.0.0: LICENSE.txt`,
			"The licence of linked.", "The notice of copied.")
		if strings.Contains(text, "unused") {
			t.Errorf("there is a licence of something that is not linked in:\n%s", text)
		}
	})
	t.Run("archive", func(t *testing.T) {
		archive := findFile(t, out, "dynaring_1.2.3_linux_"+runtime.GOARCH+".tar.gz")
		wantLines(t, runProgram(t, "tar", "-tvzf", archive), `-rwxr-xr-x .* dynaring`, `.* LICENSE`,
			`.* THIRD_PARTY_LICENSES`, `.* dynaring\.1`, `.* completions/dynaring\.bash`, `.* completions/_dynaring`)
		wantLines(t, runProgram(t, "tar", "-xOzf", archive, "completions/_dynaring"), "1.2.3 completion zsh")
	})
	t.Run("deb", func(t *testing.T) {
		deb := findFile(t, out, "dynaring_1.2.3_"+runtime.GOARCH+".deb")
		wantLines(t, runProgram(t, "dpkg-deb", "--field", deb), "Version: 1.2.3", "Pre-Depends: passwd")
		wantLines(t, runProgram(t, "dpkg-deb", "--info", deb, "conffiles"), "/etc/dynaring/node.toml")
		wantInstalledFiles(t, runProgram(t, "dpkg-deb", "--contents", deb))
	})
	t.Run("rpm", func(t *testing.T) {
		rpm := findFile(t, out, "dynaring-1.2.3-1.*.rpm")
		query := func(args ...string) string {
			return runProgram(t, "rpm", slices.Concat([]string{"--dbpath", t.TempDir(), "-qp", rpm}, args)...)
		}
		wantLines(t, query("--qf", "[%{FILENAMES} %{FILEFLAGS:fflags}\n]"), "/etc/dynaring/node.toml cn") // config, noreplace
		wantLines(t, query("--qf", "%{BUILDHOST} %{BUILDTIME}"), "localhost 1767225600")
		wantInstalledFiles(t, query("-lv"))
	})
}

// wantInstalledFiles checks the long listing of a package.
func wantInstalledFiles(t *testing.T, listing string) {
	t.Helper()
	wantLines(t, listing,
		`-rwxr-xr-x .*root\W+root .*/usr/bin/dynaring`,
		`-rw-r----- .*root\W+dynaring .*/etc/dynaring/node.toml`,
		`-rw-r--r-- .*/lib/systemd/system/dynaring.service`,
		`-rw-r--r-- .*/usr/share/man/man1/dynaring.1.gz`,
		`-rw-r--r-- .*/usr/share/bash-completion/completions/dynaring`,
		`-rw-r--r-- .*/usr/share/zsh/[a-z-]+/_dynaring`,
		`-rw-r--r-- .*/usr/share/dynaring/CHANGELOG\.md`,
		`-rw-r--r-- .*/usr/share/dynaring/docs/README\.md`,
		`-rw-r--r-- .*/usr/share/dynaring/docs/operate/troubleshooting\.md`,
		`-rw-r--r-- .*/usr/share/dynaring/packaging/monitoring/alerts.yml`,
		`-rw-r--r-- .*/usr/share/dynaring/packaging/monitoring/dashboard.json`,
		`-rw-r--r-- .*/usr/share/dynaring/packaging/monitoring/prometheus.yml`,
		`-rw-r--r-- .*/usr/share/doc/dynaring/THIRD_PARTY_LICENSES`)
	if strings.Contains(listing, "/var/lib") {
		t.Errorf("the package owns the data directory:\n%s", listing)
	}
}

func TestBadInput(t *testing.T) {
	t.Parallel()
	unlicensed := newStandIn(t)
	must(t, os.Remove(filepath.Join(unlicensed, "linked/LICENSE.txt")))
	must(t, os.Remove(filepath.Join(unlicensed, "linked/copied/NOTICE")))
	for want, args := range map[string][]string{
		`there is no platform "windows/amd64"`:          {"-platforms", "linux/amd64,windows/amd64"},
		`"latest" is not a version`:                     {"-version", "latest"},
		"this is not dynaring's repository":             {"-root", t.TempDir()},
		"example.com/linked v1.0.0 has no licence file": {"-root", unlicensed, "-platforms", platform},
	} {
		err := run(t.Context(), append([]string{"-root", repository, "-out", t.TempDir()}, args...))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %s", args, err, want)
		}
	}
}

func TestReplacesOnlyTheEarlierRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(w io.Writer) error {
		_, err := io.WriteString(w, "content")
		return err
	}
	must(t, os.WriteFile(filepath.Join(dir, "notes"), nil, 0o600))
	must(t, writeArtifacts(dir, artifacts{"old.deb": write}))
	must(t, writeArtifacts(dir, artifacts{"new.deb": write}))
	findFile(t, dir, "notes")
	if got := filepath.Base(findFile(t, dir, "*.deb")); got != "new.deb" {
		t.Errorf("the directory has %s", got)
	}
}

// TestUnitIsHardened keeps the exposure that systemd computes, from 0 to 100, low.
func TestUnitIsHardened(t *testing.T) {
	t.Parallel()
	unit, err := filepath.Abs(repository + "/packaging/systemd/dynaring.service")
	must(t, err)
	if !strings.Contains(runProgram(t, "systemd-analyze", "--help"), "--offline") {
		t.Skip("systemd-analyze is older than version 250")
	}
	wantLines(t, runProgram(t, "systemd-analyze", "security", "--offline=true", "--threshold=20", unit), `.*exposure level.* OK.*`)
}
