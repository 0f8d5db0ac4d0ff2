package testenv

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// NotInstalled begins the message of a test that lacks a program.
const NotInstalled = "not installed: "

// programsVariable is "required" where a missing program fails a test.
const programsVariable = "DYNARING_TEST_PROGRAMS"

// Program describes a program that tests run.
type Program struct {
	Name    string
	Version string   // if not empty, the major and minor version that --version must print
	Probe   []string // if not empty, arguments with which it must succeed, such as to load a library
	Dir     string   // where the probe runs
}

// The servers that dynaring is compared with. Their replies change between minor versions.
var (
	Redis7  = Program{Name: "redis-server", Version: "7.0"}
	Redis8  = Program{Name: "redis-server", Version: "8.8"}
	Valkey9 = Program{Name: "valkey-server", Version: "9.1"}
	Servers = []Program{Redis7, Redis8, Valkey9}
)

func (p Program) String() string {
	return strings.TrimSpace(p.Name + " " + cmp.Or(p.Version, strings.Join(p.Probe, " ")))
}

// Need is [Program.Need] for any version of a program.
func Need(t testing.TB, name string) string {
	t.Helper()
	return Program{Name: name}.Need(t)
}

// Need returns the program's path. Without the program, the test is skipped, or fails where programs
// are required.
func (p Program) Need(t testing.TB) string {
	t.Helper()
	path, err := p.Find()
	if err != nil {
		t.Log(err)
		if os.Getenv(programsVariable) == "required" {
			t.Fatal(NotInstalled, p)
		}
		t.Skip(NotInstalled + p.String())
	}
	return path
}

// searches has a func() (string, error) for each program: a probe takes up to a second.
var searches sync.Map

// Find returns the path of the first program that fits, in PATH or where make deps installs.
func (p Program) Find() (string, error) {
	search, _ := searches.LoadOrStore(fmt.Sprintf("%#v", p), sync.OnceValues(p.search))
	return search.(func() (string, error))()
}

func (p Program) search() (string, error) {
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	installed, _ := filepath.Glob(filepath.Join(cache, "dynaring", "*", "bin"))
	dirs := append(filepath.SplitList(os.Getenv("PATH")), installed...)
	if filepath.IsAbs(p.Name) {
		dirs = []string{""}
	}
	err := exec.ErrNotFound
	for _, dir := range dirs {
		if path, absent := exec.LookPath(filepath.Join(dir, p.Name)); absent == nil {
			if err = p.check(path); err == nil {
				return path, nil
			}
		}
	}
	return "", err
}

var minorVersion = regexp.MustCompile(`\d+\.\d+`)

// check returns why the program at path does not fit.
func (p Program) check(path string) error {
	if p.Version != "" {
		out, _ := exec.Command(path, "--version").CombinedOutput()
		if string(minorVersion.Find(out)) != p.Version {
			return fmt.Errorf("%s --version: %s", path, out)
		}
	}
	if len(p.Probe) > 0 {
		probe := exec.Command(path, p.Probe...)
		probe.Dir = p.Dir
		if out, err := probe.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", probe, err, out)
		}
	}
	return nil
}
