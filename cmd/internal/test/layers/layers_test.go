package layers

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/dynaring/dynaring"

// lines are the layers, the highest first. A package imports packages of lower
// lines only: not of its own.
var lines = [][]string{
	// The program, its subcommands, and the test rigs.
	{"cmd/dynaring"},
	{"cmd/internal/cli/local"},
	{"cmd/internal/cli/probe", "cmd/internal/cli/serve", "cmd/internal/test/rediscompat", "cmd/internal/test/sim"},
	{
		"cmd/internal/test/blackbox", "cmd/internal/cli/backup", "cmd/internal/cli/cluster", "cmd/internal/cli/restore",
		"cmd/internal/cli/settings", "cmd/internal/cli/simulate",
	},
	{"cmd/internal/cli/dbcopy"},
	{"cmd/internal/cli/dbcopy/psync", "cmd/internal/cli/dbcopy/scan", "cmd/internal/cli/dbcopy/verify"},
	{"cmd/internal/cli/dbcopy/changes"},
	{"cmd/internal/cli/dbcopy/keys"},
	{"cmd/internal/cli/dbcopy/job"},
	{"cmd/internal/cli/dbcopy/endpoint"},
	{"cmd/internal/cli/loader"},
	{"cmd/internal/cli/connect", "cmd/internal/cli/progress", "cmd/internal/cli/reference", "cmd/internal/test/launch"},
	{
		"cmd/internal/cli/simulate/balance", "cmd/internal/cli", "cmd/internal/cli/fork", "cmd/internal/test/layers", "cmd/internal/test/netlab",
		"cmd/internal/test/gray", "cmd/internal/test/linearize", "cmd/internal/tools/guards", "cmd/internal/tools/releasecheck", "cmd/internal/test/replay", "cmd/internal/test/sim/memdisk", "cmd/internal/tools/testreport",
	},
	{"cmd/internal/cli/aof"},

	// A node: its wiring, and the parts that only a whole node needs.
	{"cmd/internal/node"},
	{"cmd/internal/node/console", "cmd/internal/node/nodetest"},
	{"cmd/internal/node/console/keys", "cmd/internal/node/console/operations", "cmd/internal/node/console/overview"},
	{"cmd/internal/node/console/access", "cmd/internal/node/console/frame", "cmd/internal/node/console/ringchart"},
	{"cmd/internal/node/membership", "cmd/internal/node/metrics", "cmd/internal/node/workload"},
	{"cmd/internal/node/status"},
	{"cmd/internal/node/clusterconfig"},
	{
		"cmd/internal/node/background", "cmd/internal/node/identity", "cmd/internal/node/ports",
		"cmd/internal/node/readiness",
	},
	{"cmd/internal/node/config", "cmd/internal/node/httpapi", "cmd/internal/node/peertls"},
	{"cmd/internal/node/certs", "cmd/internal/node/explain", "cmd/internal/node/health", "cmd/internal/node/slottable"},
	{"cmd/internal/node/certs/certstest"},
	{"cmd/internal/node/latency", "cmd/internal/node/status/report"},

	// The Redis protocol.
	{"resp/acl/users"},
	{"resp/acl/userfile", "resp/script/scriptsync"},
	{"resp/admin"},
	{"resp"},
	{"resp/acl/aclcmd", "resp/handlers", "resp/migrate", "resp/script", "resp/sentinel"},
	{"resp/dispatch", "resp/lua"},
	{"resp/lua/stdlib", "resp/session"},
	{"resp/acl/login", "resp/lua/compiler", "resp/pubsub", "resp/tracking"},
	{"resp/lua/syntax", "resp/lua/vm", "resp/output"},
	{
		"resp/broadcast", "resp/delegate", "resp/fidelity", "resp/lua/number", "resp/script/scriptstore", "resp/script/untagged", "resp/stats",
		"resp/tlsconn", "resp/topology",
	},
	{"resp/acl", "resp/hotkeys", "resp/rdbsync"},
	{"resp/decode"},

	// Backups, and the commands on keys.
	{"resp/backup"},
	{"resp/backup/export", "resp/backup/policy"},
	{"resp/backup/destination"},
	{"resp/backup/destination/s3test", "resp/backup/stall"},
	{"resp/commands/catalog"},
	{"resp/commands/keycmd"},
	{"resp/commands/datatype"},
	{"resp/commands/collectioncmd", "resp/commands/fieldcmd", "resp/commands/streamcmd", "resp/commands/stringcmd"},
	{"resp/commands/geo"},

	// Anti-entropy, within a site and between sites.
	{"antientropy/sites"},
	{"antientropy"},
	{"antientropy/tombstone"},
	{"antientropy/stall"},
	{"antientropy/pace"},

	// The three paths of a command, snapshots and eviction.
	{"coordinator/eviction/usage"},
	{"coordinator/eviction"},
	{"coordinator"},
	{"coordinator/coalesce", "coordinator/plan", "coordinator/txn"},
	{"coordinator/dblock", "coordinator/forward", "coordinator/keyspace", "coordinator/snapshot"},
	{"coordinator/activeexpiry", "coordinator/blocking", "coordinator/quorum"},
	{"coordinator/commitpoint", "coordinator/leadership/driver"},
	{"coordinator/quorum/get"},
	{"coordinator/quorum/tally"},
	{"coordinator/route"},
	{"coordinator/command"},
	{
		"coordinator/batcher", "coordinator/command/spec", "coordinator/leadership", "coordinator/txn/locktable",
		"coordinator/txn/receipt", "coordinator/waitq",
	},
	{"coordinator/eviction/access"},
	{"coordinator/eviction/maxdata"},
	{"coordinator/command/proto", "coordinator/strict"},

	// The local replica.
	{"replica"},
	{"replica/serve"},
	{"replica/scan"},
	{"replica/collection", "replica/escape", "replica/index/tombstones"},
	{
		"replica/index/bigkeys", "replica/changefeed", "replica/damage", "replica/disktime", "replica/index/fieldttl", "replica/hint",
		"replica/pin", "replica/index/siblings", "replica/vote",
	},
	{"replica/index/bloom", "replica/wire"},
	{
		"replica/cache", "replica/collection/overlay", "replica/collection/rank", "replica/collection/secondary",
		"replica/index/keyage", "replica/merkle", "replica/panics", "replica/recent",
	},
	{"replica/budget", "replica/knobs"},

	// Membership and placement, and the transport between nodes.
	{"ring/paxos/register"},
	{"ring/clustertime/clocksync", "ring/upgrade"},
	{"ring/mesh"},
	{"ring/outlier"},
	{"ring/gossip"},
	{"ring/peer"},
	{"ring/peer/socket"},
	{"ring/gossip/transport"},
	{"ring", "ring/clustertime", "ring/fencing", "ring/gossip/memnet", "ring/paxos", "ring/preauth"},

	// Storage.
	{"storage/atomicfile"},
	{"storage/rdb/rdbfile", "storage/stream"},
	{"storage/rdb"},
	{"storage"},
	{"storage/rowkey", "storage/version/celltest"},
	{"storage/storagetest", "storage/version"},
	{"storage/hyperloglog", "storage/version/vclock", "storage/version/zset"},
	{
		"storage/bytesize", "storage/cleanstop", "storage/codec", "storage/fulldisk", "storage/histogram", "storage/inventory",
		"storage/listpos", "storage/version/hlc", "storage/version/sorted", "storage/writeback",
	},
	{"storage/testenv", "storage/wakeup"},
}

// folders are the top-level folders with code, the highest first.
var folders = []string{"cmd", "resp", "antientropy", "coordinator", "replica", "ring", "storage"}

// outside are packages that see dynaring only as its users do.
var outside = []string{"cmd/internal/test/blackbox", "cmd/internal/test/gray", "cmd/internal/test/launch", "cmd/internal/test/layers", "cmd/internal/test/linearize", "cmd/internal/test/netlab", "cmd/internal/test/replay", "resp/fidelity", "storage/testenv"}

// pure packages do no I/O and start no goroutine.
var pure = []string{
	"resp/backup/policy", "cmd/internal/node/console/ringchart", "cmd/internal/node/status/report",
	"resp/commands/geo", "storage/hyperloglog", "storage/rdb", "coordinator/command/spec",
	"storage/stream", "coordinator/commitpoint", "coordinator/leadership", "coordinator/plan", "coordinator/quorum/get", "coordinator/quorum/tally", "coordinator/strict", "coordinator/txn/locktable", "coordinator/txn/receipt", "coordinator/waitq",
	"resp/acl", "resp/lua/compiler", "resp/lua/number", "resp/lua/stdlib", "resp/lua/syntax", "coordinator/command/proto", "resp/script/scriptstore",
	"ring", "ring/clustertime", "ring/fencing", "ring/paxos", "storage/codec", "storage/fulldisk", "storage/listpos", "storage/rowkey", "storage/version",
	"storage/version/hlc", "storage/version/sorted", "storage/version/vclock", "storage/version/zset",
}

// impure are the standard packages whose import gives a pure package away.
var impure = []string{"os", "net", "syscall", "log", "os/exec", "net/http", "io/ioutil", "context"}

// testOnly are libraries that belong into tests.
var testOnly = []string{
	"testing", "pgregory.net/rapid", "github.com/cockroachdb/datadriven",
	"github.com/rogpeppe/go-internal/testscript", module + "/storage/testenv", module + "/cmd/internal/node/nodetest",
}

// testSupport are the packages that may use them outside their own tests.
var testSupport = []string{"cmd/internal/node/nodetest", "cmd/internal/test/sim", "cmd/internal/tools/testreport", "resp/fidelity", "storage/testenv"}

// topLevel are the folders of the repository.
var topLevel = []string{"antientropy", "cmd", "coordinator", "docs", "packaging", "replica", "resp", "ring", "siblings", "storage", "testdata"}

type pkg struct {
	Dir          string
	ImportPath   string
	GoFiles      []string
	TestGoFiles  []string
	XTestGoFiles []string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

// name is the package's path inside the module.
func (p pkg) name() string { return strings.TrimPrefix(p.ImportPath, module+"/") }

// The go command is asked once, for all tests.
var (
	goMod = sync.OnceValues(exec.Command("go", "env", "GOMOD").Output)
	// With a profile, go list would also show a copy of each package that is built for cmd/dynaring.
	goList = sync.OnceValues(exec.Command("go", "list", "-pgo=off", "-e", "-json=Dir,ImportPath,GoFiles,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports", module+"/...").Output)
)

// list returns every package of the module.
func list(t *testing.T) (root string, pkgs []pkg) {
	t.Helper()
	mod, err := goMod()
	if err != nil {
		t.Fatal(err)
	}
	root = filepath.Dir(strings.TrimSpace(string(mod)))
	out, err := goList()
	if err != nil {
		t.Fatal(err)
	}
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p pkg
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return root, pkgs
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
}

// listWithTools also returns the benchmarks, the builder of releases and the client package. They are
// modules of their own, which the server cannot import, and have no layer.
func listWithTools(t *testing.T) []pkg {
	t.Helper()
	root, pkgs := list(t)
	for _, name := range slices.Concat(repositoryFolders(t, "cmd/internal/tools/bench"), repositoryFolders(t, "cmd/internal/tools/dist"), repositoryFolders(t, "siblings")) {
		tool, err := build.ImportDir(filepath.Join(root, name), 0)
		if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, pkg{Dir: tool.Dir, ImportPath: module + "/" + name, GoFiles: tool.GoFiles, TestGoFiles: tool.TestGoFiles})
	}
	return pkgs
}

// repositoryFolders returns the folders with Go files in and below a folder.
func repositoryFolders(t *testing.T, top string) (folders []string) {
	t.Helper()
	inTop := func(name string) bool { return strings.HasPrefix(name, top+"/") && strings.HasSuffix(name, ".go") }
	for _, file := range repositoryFiles(t, inTop) {
		folders = append(folders, filepath.Dir(file))
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// line returns the layer that a package is on, counted from the top.
func line(name string) int {
	return slices.IndexFunc(lines, func(l []string) bool { return slices.Contains(l, name) })
}

// isTestOfRealCommands reports whether only a package's tests import the table of commands. The coordinator is given
// that table, and its tests would prove little with commands of their own.
func isTestOfRealCommands(p pkg, imported string) bool {
	return imported == "resp/commands/catalog" && !slices.Contains(p.Imports, module+"/"+imported)
}

func TestArrowsPointDown(t *testing.T) {
	_, pkgs := list(t)
	for _, p := range pkgs {
		from := line(p.name())
		if from < 0 {
			t.Errorf("%s has no place among the layers: give it one", p.name())
			continue
		}
		for _, path := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			name, ours := strings.CutPrefix(path, module+"/")
			if !ours || name == p.name() {
				continue
			}
			if line(name) <= from && !isTestOfRealCommands(p, name) {
				t.Errorf("%s imports %s, which is not below it", p.name(), name)
			}
			if slices.Contains(outside, p.name()) && !slices.Contains(outside, name) {
				t.Errorf("%s imports %s: it must see dynaring only from outside", p.name(), name)
			}
		}
	}
}

// The lines of a top-level folder stand together, so that no import runs up between two folders.
func TestFoldersAreLayers(t *testing.T) {
	var order []string
	for _, name := range slices.Concat(lines...) {
		folder, _, _ := strings.Cut(name, "/")
		order = append(order, folder)
	}
	if order = slices.Compact(order); !slices.Equal(order, folders) {
		t.Errorf("the layers pass through the folders %v, and should through %v", order, folders)
	}
}

// A reader of a layer's or a feature's doc.go learns of every package in its folder.
func TestDocsNameSubpackages(t *testing.T) {
	_, pkgs := list(t)
	parents := slices.Concat(folders, []string{
		"cmd/internal/node", "resp/backup", "coordinator/command", "coordinator/eviction", "replica/collection",
		"resp/acl", "resp/script", "ring/peer", "storage/rdb", "storage/version",
	})
	for _, p := range pkgs {
		parent, name := path.Split(p.name())
		if parent = path.Clean(parent); parent == "cmd" || !slices.Contains(parents, parent) {
			continue
		}
		if !regexp.MustCompile(`\b` + name + `\b`).MatchString(readFile(t, parent+"/doc.go")) {
			t.Errorf("%s/doc.go does not name package %s", parent, name)
		}
	}
}

// TestListsNameRealPackages keeps a renamed package from silently losing its checks.
func TestListsNameRealPackages(t *testing.T) {
	_, pkgs := list(t)
	for _, name := range slices.Concat(slices.Concat(lines...), outside, pure, testSupport) {
		if !slices.ContainsFunc(pkgs, func(p pkg) bool { return p.name() == name }) {
			t.Errorf("%s is listed here, but there is no such package", name)
		}
	}
}

func TestOnlyTestsUseTestLibraries(t *testing.T) {
	_, pkgs := list(t)
	for _, p := range pkgs {
		if slices.Contains(testSupport, p.name()) {
			continue
		}
		for _, path := range p.Imports {
			if slices.Contains(testOnly, path) {
				t.Errorf("%s imports %s outside its tests", p.name(), path)
			}
		}
	}
}

func TestPurePackagesStayPure(t *testing.T) {
	_, pkgs := list(t)
	for _, p := range pkgs {
		if !slices.Contains(pure, p.name()) {
			continue
		}
		for _, path := range p.Imports {
			if slices.Contains(impure, path) {
				t.Errorf("%s is pure and imports %s", p.name(), path)
			}
		}
		for _, file := range p.GoFiles {
			fset := token.NewFileSet()
			tree, err := parser.ParseFile(fset, filepath.Join(p.Dir, file), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(tree, func(n ast.Node) bool {
				if n, ok := n.(*ast.GoStmt); ok {
					t.Errorf("%v: a pure package starts a goroutine", fset.Position(n.Pos()))
				}
				return true
			})
		}
	}
}

func TestEveryPackageSaysWhatItIsFor(t *testing.T) {
	for _, p := range listWithTools(t) {
		tree, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, "doc.go"), nil, parser.ParseComments)
		if err != nil {
			t.Errorf("%s: %v", p.name(), err)
			continue
		}
		if len(strings.TrimSpace(tree.Doc.Text())) < 80 {
			t.Errorf("%s/doc.go says too little: what is it for, and what must it never do?", p.name())
		}
	}
}

func TestNoUnfinishedWork(t *testing.T) {
	for _, p := range listWithTools(t) {
		for _, file := range slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles) {
			text, err := os.ReadFile(filepath.Join(p.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			where := fmt.Sprintf("%s/%s", p.name(), file)
			for _, mark := range []string{"TO" + "DO", "FIX" + "ME", "XX" + "X:"} {
				if bytes.Contains(text, []byte(mark)) {
					t.Errorf("%s holds a %s", where, mark)
				}
			}
		}
	}
}

func TestTopLevelFolders(t *testing.T) {
	root, _ := list(t)
	cmd := exec.Command("git", "ls-files", "-co", "--exclude-standard")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Skipf("not a git work tree: %v", err)
	}
	seen := map[string]bool{}
	for file := range strings.SplitSeq(strings.TrimSpace(string(out)), "\n") {
		folder, _, inFolder := strings.Cut(file, "/")
		if !inFolder || strings.HasPrefix(folder, ".") || seen[folder] {
			continue
		}
		seen[folder] = true
		if !slices.Contains(topLevel, folder) {
			t.Errorf("the folder %s is not one of %v", folder, topLevel)
		}
	}
}
