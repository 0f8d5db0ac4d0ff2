package sim

import (
	"cmp"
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

var simMutants = flag.String("sim.mutants", "", "which of testdata/mutations to try: a substring of their names, all, quick, or guarantees")

// mutation is a patch that plants one bug. Its header has three lines:
//
//	what: the bug, in words
//	invariant: the names of the invariants that the bug breaks
//	caught by: the test command that must fail
//
// A mutation that breaks a row of the manual's table of guarantees has more:
//
//	guarantee: the first words of that row
//	random run: the random test that must fail, if the first command is not one
//	violation: a pattern for that test's output, so that no other failure counts
type mutation struct{ name, path, what, invariant, caughtBy, guarantee, randomRun, violation string }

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
		field := func(key string) string {
			_, rest, _ := strings.Cut("\n"+header, "\n"+key+": ")
			line, _, _ := strings.Cut(rest, "\n")
			return line
		}
		m.what, m.invariant, m.caughtBy = field("what"), field("invariant"), field("caught by")
		m.guarantee, m.randomRun, m.violation = field("guarantee"), cmp.Or(field("random run"), m.caughtBy), field("violation")
		if m.what == "" || m.invariant == "" || m.caughtBy == "" {
			t.Errorf(`%s does not begin with the lines "what: …", "invariant: …" and "caught by: …"`, path)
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
	for name := range strings.FieldsSeq(regexp.MustCompile(`#.*`).ReplaceAllString(string(text), "")) {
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
	case "guarantees":
		return slices.DeleteFunc(all, func(m mutation) bool { return m.guarantee == "" })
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

// Each row of the table of guarantees has a mutation that random clients catch, with the seeds of CI.
func TestGuaranteesHaveMutants(t *testing.T) {
	_, all := mutations(t)
	_, table, _ := strings.Cut(readUnwrapped(t, "../../../../docs/reference/failure-modes.md"), "## Guarantees")
	table, _, _ = strings.Cut(table, "## ")
	rows := regexp.MustCompile(`\| \| \*\*([^*]+)`).FindAllStringSubmatch(table, -1)
	if len(rows) == 0 {
		t.Fatal("the manual has no table of guarantees")
	}
	random := regexp.MustCompile(`sim -short -run 'Test(Random|RandomSites|Bank|Backups|Linearizability|StrictKeysUnderAnyFaults)\$`)
	for _, row := range rows {
		if !slices.ContainsFunc(all, func(m mutation) bool {
			return m.guarantee != "" && strings.HasPrefix(row[1], m.guarantee) && m.violation != "" && random.MatchString(m.randomRun)
		}) {
			t.Errorf("no random run catches a mutant of %q", row[1])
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
	t.Setenv("DYNARING_TEST_LEVEL", "")  // each command has its own
	t.Setenv("RAPID_SHRINKTIME", "1ms")
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -vet=off -count=1")
	tree := t.TempDir()
	if out, err := run(root, "sh", "-c", `git ls-files -co --exclude-standard | while read -r f; do [ ! -e "$f" ] || echo "$f"; done | xargs -d "\n" cp --parents -t "$0"`, tree); err != nil {
		t.Fatalf("copying the tree: %v\n%s", err, out)
	}
	passes := map[string]bool{} // commands that succeed on the unpatched code
	for _, m := range chosenMutations(t, all) {
		t.Run(m.name, func(t *testing.T) {
			if *simMutants == "guarantees" {
				m.caughtBy = m.randomRun
			}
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
			if *simMutants == "quick" { // no seed fixes Go's scheduler, and make release-check must not fail by chance
				command += " -count=10 -failfast"
			} else if m.caughtBy == m.randomRun && m.guarantee != "" {
				command += " -count=3 -failfast"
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
			case m.caughtBy == m.randomRun && !regexp.MustCompile(m.violation).MatchString(out):
				t.Errorf("fails, but not with %q\n%s", m.violation, tail(out))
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
