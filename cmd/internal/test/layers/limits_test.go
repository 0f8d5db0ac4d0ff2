package layers

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// source is the module's code without its tests.
type source struct {
	constants map[string]ast.Expr // by "package/path.name"
	text      strings.Builder     // all string literals
}

func readSource(t *testing.T, root string) *source {
	s := &source{constants: map[string]ast.Expr{}}
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "testdata" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err == nil {
			ast.Inspect(file, func(n ast.Node) bool { s.note(path.Dir(name), n); return true })
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *source) note(pkg string, n ast.Node) {
	switch n := n.(type) {
	case *ast.ValueSpec:
		if len(n.Names) == 1 && len(n.Values) == 1 {
			s.constants[pkg+"."+n.Names[0].Name] = n.Values[0]
		}
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			s.text.WriteString(text + "\n")
		}
	}
}

// units are what the table counts in, and the constants of package time.
var units = map[string]int64{
	"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "ms": int64(time.Millisecond), "seconds": int64(time.Second),
	"time.Millisecond": int64(time.Millisecond), "time.Second": int64(time.Second), "time.Minute": int64(time.Minute),
	"time.Hour": int64(time.Hour), "hours": int64(time.Hour),
}

// eval returns the value of a constant expression of integers; Unknown for any other expression.
func (s *source) eval(pkg string, e ast.Expr) constant.Value {
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.Ident:
		return s.eval(pkg, s.constants[pkg+"."+e.Name])
	case *ast.SelectorExpr:
		name := fmt.Sprint(e.X, ".", e.Sel)
		if unit, ok := units[name]; ok {
			return constant.MakeInt64(unit)
		}
		var matches []string
		for full := range s.constants {
			if path.Base(full) == name {
				matches = append(matches, full)
			}
		}
		if len(matches) == 1 {
			return s.eval(strings.TrimSuffix(matches[0], "."+e.Sel.Name), s.constants[matches[0]])
		}
	case *ast.BinaryExpr:
		x, y := s.eval(pkg, e.X), s.eval(pkg, e.Y)
		if e.Op == token.SHL {
			by, _ := constant.Uint64Val(y)
			return constant.Shift(x, e.Op, uint(by))
		}
		return constant.ToInt(constant.BinaryOp(x, e.Op, y))
	}
	return constant.MakeUnknown()
}

var (
	limitValue = regexp.MustCompile(`(\d[\d,]*) ?(\w*) <!-- (\S+)\.(\w+) -->`)
	errorText  = regexp.MustCompile("`(?:[A-Z]+ )?([^`]*)`")
)

// The tables of limits have the values of the constants that they name, and quote errors that the code has.
func TestLimitsAreDocumented(t *testing.T) {
	t.Parallel()
	const root = "../../../.."
	s := readSource(t, root)
	pages, err := fs.Glob(repository, "docs/*/*limits.md")
	if len(pages) == 0 {
		t.Fatalf("there is no page of limits (%v)", err)
	}
	var tables string
	for _, page := range pages {
		tables += readFile(t, page)
	}
	for row := range strings.Lines(tables) {
		columns := strings.Split(row, " | ")
		if len(columns) < 2 {
			continue
		}
		values := limitValue.FindAllStringSubmatch(row, -1)
		if len(values) != strings.Count(row, "<!--") {
			t.Errorf("%s: a comment names no constant, or follows no number", columns[0])
		}
		for _, m := range values {
			n, _ := strconv.ParseInt(strings.ReplaceAll(m[1], ",", ""), 10, 64)
			name := &ast.SelectorExpr{X: ast.NewIdent(m[3]), Sel: ast.NewIdent(m[4])}
			if code, _ := constant.Int64Val(s.eval("", name)); code != n*units[m[2]] || code == 0 {
				t.Errorf("the table says %s, and the constant is %d", m[0], code)
			}
		}
		s.checkQuotedErrors(t, columns[len(columns)-1])
	}
}

// The page of errors quotes only errors that the code has. TestRunbookIsComplete checks that it lacks no code.
func TestQuotedErrorsExist(t *testing.T) {
	t.Parallel()
	s := readSource(t, "../../../..")
	for row := range strings.Lines(readFile(t, "docs/reference/errors.md")) {
		if quoted, _, isRow := strings.Cut(row, " | "); isRow {
			s.checkQuotedErrors(t, quoted)
		}
	}
}

// checkQuotedErrors reports each error in a cell of a table that no string of the source contains.
func (s *source) checkQuotedErrors(t *testing.T, cell string) {
	t.Helper()
	for _, m := range errorText.FindAllStringSubmatch(cell, -1) {
		for part := range strings.SplitSeq(m[1], "…") {
			if !strings.Contains(s.text.String(), strings.TrimSpace(part)) {
				t.Errorf("the table quotes %s, and no error has %q", m[0], part)
			}
		}
	}
}
