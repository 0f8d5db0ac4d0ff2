package blackbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/dynaring/dynaring/storage/testenv"
)

// block is a fenced code block of a document, with its expected output: the text block after
// it.
type block struct {
	line           int
	language, code string
	prints         string
}

// runnable are the languages whose blocks are run, if their output follows in the document.
var runnable = []string{"sh", "python", "javascript", "go", "php", "ruby", "c"}

// blocks returns the runnable blocks of a document that are followed by their output.
func blocks(t *testing.T, path string) []block {
	t.Helper()
	var out []block
	var open *block
	for i, line := range strings.Split(manualPage(t, path), "\n") {
		fence, isFence := strings.CutPrefix(line, "```")
		switch {
		case isFence && open == nil:
			open = &block{line: i + 1, language: fence}
		case isFence:
			if last := len(out) - 1; open.language == "text" && last >= 0 && slices.Contains(runnable, out[last].language) && out[last].prints == "" {
				out[last].prints = open.code
			} else {
				out = append(out, *open)
			}
			open = nil
		case open != nil:
			open.code += line + "\n"
		}
	}
	return slices.DeleteFunc(out, func(b block) bool { return b.prints == "" })
}

// manualPage returns the text of a page, given its path in the repository.
func manualPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// terminal makes redis-cli format replies as on a terminal, unless a script captures its
// output.
const terminal = `set -e
redis-cli() { if [ -f /dev/stdout ]; then command redis-cli --no-raw "$@"; else command redis-cli "$@"; fi; }
`

// run executes a block against the cluster, and returns its output.
func (b block) run(t *testing.T, c *cluster) string {
	t.Helper()
	// All ports are replaced in one pass, because a node's real port may be one that the manual uses.
	var ports []string
	for i, s := range c.nodes {
		ports = append(ports, strconv.Itoa(7001+i), strconv.Itoa(s.port), strconv.Itoa(10001+i), strconv.Itoa(s.port+3000))
	}
	code := strings.NewReplacer(ports...).Replace(b.code)
	dir := t.TempDir()
	var cmd *exec.Cmd
	switch b.language {
	case "sh":
		needClient(t, "redis-cli")
		cmd = exec.Command("bash", "-c", terminal+code)
		cmd.Dir = root
	case "python":
		cmd = exec.Command(needClient(t, "/usr/bin/python3", "-c", "import redis"), "-")
		cmd.Stdin = strings.NewReader(code)
	case "javascript":
		cmd = exec.Command(needClient(t, "node", "--input-type=module", "-e", "import 'ioredis'"), "--input-type=module")
		cmd.Stdin = strings.NewReader(code)
		cmd.Dir = filepath.Join(root, "testdata", "clients", "js")
	case "go":
		file := filepath.Join(dir, "main.go")
		if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd = exec.Command("go", "run", file)
		cmd.Dir = root
	case "php":
		cmd = exec.Command(needClient(t, "php", "-r", "new Redis();"))
		cmd.Stdin = strings.NewReader(code)
	case "ruby":
		cmd = exec.Command(needClient(t, "ruby", "-e", "require 'redis'"))
		cmd.Stdin = strings.NewReader(code)
	case "c":
		program := filepath.Join(dir, "program")
		compile := exec.Command(needHiredis(t), "-x", "c", "-o", program, "-", "-lhiredis")
		compile.Stdin = strings.NewReader(code)
		if out, err := compile.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		cmd = exec.Command(program)
	case "java":
		file := filepath.Join(dir, "Example.java")
		if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
			t.Fatal(err)
		}
		java := javaCommand(t, dir, file)
		cmd = exec.Command(java[0], java[1:]...)
	case "rust":
		testenv.Long(t) // the crates compile for a minute
		if err := errors.Join(os.CopyFS(filepath.Join(dir, "rust"), os.DirFS(clientFile("rust"))),
			os.CopyFS(dir, fstest.MapFS{"examples/redis-rs.rs": {Data: []byte(code)}})); err != nil {
			t.Fatal(err)
		}
		cmd = exec.Command(filepath.Join(buildCrate(t, filepath.Join(dir, "rust"), "--examples"), "examples", "redis-rs"))
	}
	stdout, err := os.Create(filepath.Join(dir, "stdout"))
	if err != nil {
		t.Fatal(err)
	}
	defer stdout.Close()
	var stderr strings.Builder
	cmd.Stdout, cmd.Stderr = stdout, &stderr
	err = cmd.Run()
	printed, _ := os.ReadFile(stdout.Name())
	if err != nil {
		t.Fatalf("%v\n%s%s", err, printed, stderr.String())
	}
	return string(printed)
}

var (
	token     = regexp.MustCompile(`[A-Za-z0-9_-]{20,}|\d{13}`)
	cutToken  = regexp.MustCompile(`[A-Za-z0-9_-]*…`)
	numbering = regexp.MustCompile(`^ *(\d+\) +)*`)
)

// normalised removes what differs from run to run: contexts and times, which the documents abbreviate
// with …, and the order and numbering of siblings.
func normalised(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		line = numbering.ReplaceAllString(strings.TrimRight(line, " \n"), "")
		lines = append(lines, cutToken.ReplaceAllString(token.ReplaceAllString(line, "…"), "…"))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// pagesWithExamples are the pages whose examples need only a cluster of three nodes.
var pagesWithExamples = []string{
	"README.md", "docs/guide/types.md", "docs/guide/recipes.md", "docs/guide/siblings.md", "docs/guide/strict-keys.md",
	"docs/guide/transactions.md", "docs/guide/scripts.md", "docs/guide/connect.md", "docs/operate/users.md",
}

// slowReply matches the line that redis-cli adds to a reply that has taken over half a second.
var slowReply = regexp.MustCompile(`(?m)^\(\d+\.\d+s\)\r?\n`)

// TestDocuments runs the examples of the manual, and compares their output with what it shows.
func TestDocuments(t *testing.T) {
	t.Parallel()
	for _, path := range pagesWithExamples {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			all := blocks(t, path)
			if len(all) == 0 {
				t.Fatal("the page has no runnable example")
			}
			c := startCluster(t, 3)
			for _, b := range all {
				t.Run(fmt.Sprintf("%s:%d", b.language, b.line), func(t *testing.T) {
					if got := slowReply.ReplaceAllString(b.run(t, c), ""); normalised(got) != normalised(b.prints) {
						t.Errorf("%s:%d prints\n%s\nand the document says\n%s", path, b.line, got, b.prints)
					}
				})
			}
		})
	}
}

// TestExampleFiles runs the programs to which docs/guide/connect.md links.
func TestExampleFiles(t *testing.T) {
	t.Parallel()
	const dir, want = "testdata/clients/examples", "2 bread,milk\n"
	languages := map[string]string{".go": "go", ".mjs": "javascript", ".php": "php", ".rb": "ruby", ".c": "c", ".java": "java", ".rs": "rust"}
	files, err := os.ReadDir(filepath.Join(root, dir))
	if err != nil {
		t.Fatal(err)
	}
	c := startCluster(t, 3)
	for _, f := range files {
		t.Run(f.Name(), func(t *testing.T) {
			b := block{language: languages[filepath.Ext(f.Name())], code: manualPage(t, filepath.Join(dir, f.Name()))}
			if got := b.run(t, c); got != want {
				t.Errorf("it prints %q, not %q", got, want)
			}
		})
	}
}
