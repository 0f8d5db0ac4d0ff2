package storage

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// openPrevious opens a directory of format 3.
func openPrevious(t testing.TB, fs vfs.FS) *Store {
	t.Helper()
	closeStore(t, open(t, small(fs)))
	if err := writeMarker(fs, testDir, formatFile, formatLine(formatHighWater)); err != nil {
		t.Fatal(err)
	}
	return open(t, small(fs))
}

func wantFormat(t *testing.T, fs vfs.FS, dir string, format int) {
	t.Helper()
	if text, err := readMarker(fs, dir, formatFile); string(text) != formatLine(format) || err != nil {
		t.Fatalf("%s says %q, %v; want format %d", dir, text, err, format)
	}
}

// A directory of format 3, and a checkpoint of it, keep their format until it is raised. It never falls.
func TestRaiseFormat(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := openPrevious(t, fs)
	defer closeStore(t, s)
	put(t, s, "k", "v", true)
	if err := s.Checkpoint("copy"); err != nil {
		t.Fatal(err)
	}
	wantFormat(t, fs, testDir, formatHighWater)
	wantFormat(t, fs, "copy", formatHighWater)
	old := s.Actor()
	const next = formatHighWater + 1
	for _, step := range []struct{ raise, want int }{{next, next}, {Format, Format}, {next, Format}} {
		if err := s.RaiseFormat(step.raise); err != nil {
			t.Fatal(err)
		}
		after := opened(t, small(fs.CrashClone(vfs.CrashCloneCfg{})))
		if s.Format() != step.want || after.Format() != step.want {
			t.Fatalf("raised to %d: format %d, and %d after a crash", step.raise, s.Format(), after.Format())
		}
		want(t, after, "k", "v")
	}
	if s.Actor().Inc <= old.Inc { // an older release may have left a high-water mark that neither cell nor floor covers
		t.Errorf("the new format continues as %v after %v", s.Actor(), old)
	}
}

// storedConstants match "name value" of the constants that end up on disk, by package.
var storedConstants = map[string]*regexp.Regexp{
	"storage":         regexp.MustCompile(`^(formatMajor |maxPlace |blobSuffix |valueSuffix |FormatCancelledLeaves |FormatStrictKeys )`),
	"storage/rowkey":  regexp.MustCompile(`^[kK]ind[A-Z]\w* ['\d]|^placePast `),
	"replica/merkle":  regexp.MustCompile(`^leavesFormat `),
	"resp/acl/users":  regexp.MustCompile(`^withHistory `),
	"ring/paxos":      regexp.MustCompile(`^formatRow `),
	"storage/version": regexp.MustCompile(`^(format[A-Z]|bareRenewal |freed |hasRenewed |runMark |sweepable |omitsValues |maxInlineBytes )`),
	"storage/stream":  regexp.MustCompile(`^[a-z]\w*Name `),
}

// constantsOf returns "package name value" for each stored constant of a package. All kinds of keys, and all rules, count too.
func constantsOf(t *testing.T, pkg string) (found []string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join("..", pkg, "*.go"))
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if block, ok := decl.(*ast.GenDecl); ok && block.Tok == token.CONST {
				found = append(found, constantsIn(block, pkg)...)
			}
		}
	}
	return found
}

func constantsIn(block *ast.GenDecl, pkg string) (found []string) {
	first := block.Specs[0].(*ast.ValueSpec).Names[0].Name
	kinds := pkg == "storage/version" && (first == "String" || first == "LastWriter")
	for i, spec := range block.Specs {
		c := spec.(*ast.ValueSpec)
		name, value := c.Names[0].Name, strconv.Itoa(i)
		if kinds = kinds && !strings.HasPrefix(name, "known"); !kinds && len(c.Values) > 0 {
			value = strings.ReplaceAll(types.ExprString(c.Values[0]), " ", "")
		}
		if kinds || storedConstants[pkg].MatchString(name+" "+value) {
			found = append(found, fmt.Sprint(pkg, " ", name, " ", value))
		}
	}
	return found
}

// Every stored constant must be listed with the format that introduced it.
func TestFormatCoversWhatIsStored(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/formats")
	if err != nil {
		t.Fatal(err)
	}
	listed, newest := map[string]bool{}, 0
	for line := range strings.Lines(string(text)) {
		number, constant, _ := strings.Cut(strings.TrimSpace(line), " ")
		if format, err := strconv.Atoi(number); err == nil {
			listed[constant], newest = true, max(newest, format)
		}
	}
	for pkg := range storedConstants {
		for _, constant := range constantsOf(t, pkg) {
			if !listed[constant] {
				t.Errorf("%q is new on disk: add it to testdata/formats, and raise Format if format %d is released", constant, Format)
			}
			delete(listed, constant)
		}
	}
	for constant := range listed {
		t.Errorf("%q is gone from the code, but data directories still hold it", constant)
	}
	if newest != Format {
		t.Errorf("testdata/formats goes up to format %d, and Format is %d", newest, Format)
	}
}
