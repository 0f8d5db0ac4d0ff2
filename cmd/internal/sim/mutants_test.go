package sim

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var simMutants = flag.String("sim.mutants", "", "which of testdata/mutations to try: a substring of their names, all, or quick")

// mutation is a patch that plants one bug. Its header has three lines:
//
//	what: the bug, in words
//	invariant: the names of the invariants that the bug breaks
//	caught by: the test command that must fail
type mutation struct{ name, path, what, invariant, caughtBy string }

func mutations(t *testing.T) (root string, all []mutation) {
	t.Helper()
	out, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		t.Skipf("applying the patches needs a git work tree: %v", err)
	}
	paths, err := filepath.Glob("testdata/mutations/*.patch")
	if err != nil || len(paths) == 0 {
		t.Fatalf("%d mutations, %v", len(paths), err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		m := mutation{name: filepath.Base(path)}
		if m.path, err = filepath.Abs(path); err != nil {
			t.Fatal(err)
		}
		header, _, _ := strings.Cut(string(text), "\ndiff ")
		for key, field := range map[string]*string{"what": &m.what, "invariant": &m.invariant, "caught by": &m.caughtBy} {
			if found := regexp.MustCompile(`(?m)^` + key + `: (.+)$`).FindStringSubmatch(header); found != nil {
				*field = found[1]
			} else {
				t.Errorf("%s does not begin with a line %q", path, key+": …")
			}
		}
		all = append(all, m)
	}
	return strings.TrimSpace(string(out)), all
}

// quickMutations returns the mutations that testdata/mutations/quick.txt names.
func quickMutations(t *testing.T, all []mutation) (some []mutation) {
	t.Helper()
	text, err := os.ReadFile("testdata/mutations/quick.txt")
	succeed(t, err)
	for _, name := range strings.Fields(regexp.MustCompile(`#.*`).ReplaceAllString(string(text), "")) {
		at := slices.IndexFunc(all, func(m mutation) bool { return m.name == name })
		if at < 0 {
			t.Fatalf("quick.txt names %s, which does not exist", name)
		}
		some = append(some, all[at])
	}
	return some
}

// chosenMutations returns those that -sim.mutants asks for.
func chosenMutations(t *testing.T, all []mutation) []mutation {
	t.Helper()
	switch *simMutants {
	case "all":
		return all
	case "quick":
		return quickMutations(t, all)
	}
	if all = slices.DeleteFunc(all, func(m mutation) bool { return !strings.Contains(m.name, *simMutants) }); len(all) == 0 {
		t.Fatalf("no mutation has %q in its name", *simMutants)
	}
	return all
}

// TestMutationsApply: all patches still apply to the code, and the quick ones exist.
func TestMutationsApply(t *testing.T) {
	root, all := mutations(t)
	quickMutations(t, all)
	for _, m := range all {
		if out, err := run(root, "git", "apply", "--check", m.path); err != nil {
			t.Errorf("%s does not apply: %v\n%s", m.name, err, out)
		}
	}
}

// TestMutants applies each mutation to a copy of the tree. The command in the mutation's header
// must pass without the patch and fail with it.
func TestMutants(t *testing.T) {
	if *simMutants == "" {
		t.Skip("left to make mutants")
	}
	root, all := mutations(t)
	t.Setenv("RAPID_NOFAILFILE", "true") // later mutations would try such a file first
	t.Setenv("RAPID_SHRINKTIME", "1ms")
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -vet=off -count=1")
	tree := t.TempDir()
	if out, err := run(root, "sh", "-c", `git ls-files -co --exclude-standard | while read -r f; do [ ! -e "$f" ] || echo "$f"; done | xargs -d "\n" cp --parents -t "$0"`, tree); err != nil {
		t.Fatalf("copying the tree: %v\n%s", err, out)
	}
	passes := map[string]bool{} // commands that succeed on the unpatched code
	for _, m := range chosenMutations(t, all) {
		t.Run(m.name, func(t *testing.T) {
			if !passes[m.caughtBy] {
				if out, err := run(tree, "sh", "-c", m.caughtBy); err != nil {
					t.Fatalf("fails without the mutation: %v\n%s", err, tail(out))
				}
				passes[m.caughtBy] = true
			}
			if out, err := run(tree, "git", "apply", m.path); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			defer func() {
				if out, err := run(tree, "git", "apply", "-R", m.path); err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
			}()
			command := m.caughtBy
			if *simMutants == "quick" { // no seed fixes Go's scheduler, and make test-long must not fail by chance
				command += " -count=10 -failfast"
			}
			out, err := run(tree, "sh", "-c", command)
			var exit *exec.ExitError
			switch {
			case strings.Contains(out, "build failed"):
				t.Errorf("does not build\n%s", tail(out))
			case err == nil:
				t.Errorf("survives: %s\n%s", m.what, tail(out))
			case !errors.As(err, &exit) || !strings.Contains(out, "FAIL") && !strings.Contains(out, "panic:"):
				t.Errorf("%v\n%s", err, tail(out))
			}
		})
	}
}

func run(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func tail(out string) string {
	const limit = 3000
	if len(out) > limit {
		out = "…" + out[len(out)-limit:]
	}
	return out
}
