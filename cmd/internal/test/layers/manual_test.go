package layers

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// repository is the source tree, addressed by slash-separated paths from its root.
var repository = os.DirFS(filepath.Join("..", "..", "..", ".."))

// repositoryFiles returns the paths of the files that match, leaving out hidden folders and
// installed or built files.
func repositoryFiles(t *testing.T, match func(name string) bool) (names []string) {
	t.Helper()
	err := fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !d.IsDir():
			if match(name) {
				names = append(names, name)
			}
		case name != "." && strings.HasPrefix(name, "."), name == "bin", name == "dynaring-data", d.Name() == "node_modules":
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(repository, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func fileExists(name string) bool {
	matches, _ := fs.Glob(repository, path.Clean(name))
	return len(matches) > 0
}

func isPage(name string) bool { return path.Ext(name) == ".md" }

var (
	fencedBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	heading     = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
	linkTarget  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	pathInCode  = regexp.MustCompile(`^[a-z]+(/[\w.*-]+)+/?$`)
	citedPage   = regexp.MustCompile(`(?:[\w-]+/)*[\w-]+\.md\b(?:#[\w-]+)?`)
)

// prose returns a page without its fenced code blocks.
func prose(t *testing.T, page string) string {
	t.Helper()
	return fencedBlock.ReplaceAllString(readFile(t, page), "")
}

// resolves reports whether a file exists and, unless anchor is empty, has a heading with that
// anchor, as GitHub derives it.
func resolves(t *testing.T, file, anchor string) bool {
	t.Helper()
	if exists := fileExists(file); !exists || anchor == "" {
		return exists
	}
	return slices.ContainsFunc(heading.FindAllStringSubmatch(prose(t, file), -1), func(m []string) bool {
		return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}

const index = "docs/README.md"

// Every relative link resolves, and the index links to every other page.
func TestManualLinksResolve(t *testing.T) {
	t.Parallel()
	pages := repositoryFiles(t, isPage)
	indexed := map[string]bool{index: true}
	for _, page := range pages {
		for _, m := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(prose(t, page), ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			relative, anchor, _ := strings.Cut(m[1], "#")
			file := page
			if relative != "" {
				file = path.Join(path.Dir(page), relative)
			}
			if !resolves(t, file, anchor) {
				t.Errorf("%s: broken link to %s", page, m[1])
			}
			if page == index {
				indexed[file] = true
			}
		}
	}
	for _, page := range pages {
		if !indexed[page] {
			t.Errorf("%s does not link to %s", index, page)
		}
	}
}

// Every file or package that a page names in backticks exists.
func TestManualPathsExist(t *testing.T) {
	t.Parallel()
	for _, page := range repositoryFiles(t, isPage) {
		for _, m := range codeSpan.FindAllStringSubmatch(prose(t, page), -1) {
			folder, _, _ := strings.Cut(m[1], "/")
			if slices.Contains(topLevel, folder) && pathInCode.MatchString(m[1]) && !fileExists(m[1]) {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
	}
}

var (
	testFunc     = regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\)`)
	namedTest    = regexp.MustCompile("`(Test\\w+)(?:/([^`]+))?`")
	tableOfTests = regexp.MustCompile(`\| Tests \|\n.*\n((?:\|.*\n)+)`)
)

// Each guarantee, fault and mechanism in the manual's tables names a test, and that test or scenario exists.
func TestManualNamesItsTests(t *testing.T) {
	t.Parallel()
	folders := map[string][]string{}
	for _, file := range repositoryFiles(t, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		for _, m := range testFunc.FindAllStringSubmatch(readFile(t, file), -1) {
			folders[m[1]] = append(folders[m[1]], path.Dir(file))
		}
	}
	for _, page := range []string{"docs/reference/failure-modes.md", "docs/guide/libraries.md", "docs/operate/durability.md", "docs/design/dynamo.md"} {
		var rows string
		for _, table := range tableOfTests.FindAllStringSubmatch(readFile(t, page), -1) {
			rows += table[1]
		}
		if rows == "" {
			t.Fatalf("%s has no table with a column of tests", page)
		}
		for row := range strings.Lines(rows) {
			named := namedTest.FindAllStringSubmatch(row, -1)
			if named == nil {
				t.Errorf("%s: this row names no test: %s", page, row)
			}
			for _, m := range named {
				hasScenario := func(folder string) bool { return m[2] == "" || fileExists(folder+"/testdata/*/"+m[2]) }
				if !slices.ContainsFunc(folders[m[1]], hasScenario) {
					t.Errorf("%s names %s, which does not exist", page, m[0])
				}
			}
		}
	}
}

// Every page that the code, the Makefile or the systemd unit cites exists. A citation is a path from
// the root of the repository, or a link from the generated reference page.
func TestCitedPagesExist(t *testing.T) {
	t.Parallel()
	cites := func(name string) bool {
		return name == "Makefile" || path.Ext(name) == ".go" || path.Ext(name) == ".service"
	}
	for _, name := range repositoryFiles(t, cites) {
		for _, cited := range citedPage.FindAllString(readFile(t, name), -1) {
			file, anchor, _ := strings.Cut(cited, "#")
			if !resolves(t, file, anchor) && !resolves(t, "docs/"+file, anchor) && !resolves(t, "docs/reference/"+file, anchor) {
				t.Errorf("%s cites %s, which does not exist", name, cited)
			}
		}
	}
}

func TestManualFileNamesAreLowerCase(t *testing.T) {
	t.Parallel()
	for _, name := range repositoryFiles(t, func(name string) bool { return strings.HasPrefix(name, "docs/") }) {
		if name != strings.ToLower(name) && name != index {
			t.Errorf("%s is not in lower case", name)
		}
	}
}
