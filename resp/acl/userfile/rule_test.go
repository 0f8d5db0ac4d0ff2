package userfile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/resp/acl"
)

const (
	file1 = "user ann on >1\nuser bob on >1"
	file2 = "user ann on >2"
	file3 = "user ann on >3"
)

// threeNodes returns a cluster that file1 has seeded.
func threeNodes(t *testing.T) (nodes []*rig) {
	cluster := new(register)
	for range 3 {
		n := newMember(t, cluster, filepath.Join(t.TempDir(), "users.acl"), "")
		n.restartWith(file1)
		nodes = append(nodes, n)
	}
	return nodes
}

func wantProblems(nodes []*rig, want ...Problem) {
	for i, n := range nodes {
		n.Helper()
		n.must(n.reconcile())
		n.wantProblem(want[i])
	}
}

func TestRollingRestartAndRollback(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	for _, n := range nodes {
		n.restartWith(file2)
		n.wantLogins("ann:2 default:123")
		wantProblems(nodes, "", "", "")
	}
	for _, n := range nodes {
		n.restartWith("# the same as the first\nuser bob on >1\nuser ann  on >1")
		n.wantLogins("ann:1 bob:1 default:123")
		wantProblems(nodes, "", "", "")
	}
}

func TestOldFileIsNotApplied(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	nodes[0].restartWith(file2)
	nodes[0].restartWith(file3)
	for range 2 {
		nodes[1].wantRefusal(file2, appliedBefore)
	}
	nodes[1].restartWith(file3)
	nodes[2].wipe()
	nodes[2].restartWith(file2)
	wantProblems(nodes, "", "", appliedBefore)
	nodes[0].wantLogins("ann:3 default:123")
	nodes[2].must(nodes[2].loader.Load(t.Context()))
	nodes[0].wantLogins("ann:2 default:123")
	wantProblems(nodes, "", "", "")
}

func TestStartNeverLetsEverybodyIn(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.restartWith(file1)
	r.setUser("default", ">1")
	r.wantRefusal("", noUsers)
	r.wantRefusal(file2, opensDefault)
	r.wantLogins("ann:1 bob:1 default:1")
	r.restartWith(file2 + "\nuser default off")
	r.wantLogins("ann:2 default:")
}

func TestOnlyEditedFileReplacesCommands(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	nodes[0].setUser("bob", "off")
	nodes[1].wipe()
	nodes[1].restartWith(file1)
	nodes[2].restartWith(file1)
	nodes[0].wantLogins("ann:1 bob: default:123")
	wantProblems(nodes, "", "", "")
	nodes[0].restartWith(file2)
	nodes[0].wantLogins("ann:2 default:123")
	nodes[0].setUser("cy", "on", ">3")
	nodes[1].restartWith(file2)
	nodes[0].wantLogins("ann:2 cy:3 default:123")
	wantProblems(nodes, "", "", "")
}

func TestFirstFileReplacesCommands(t *testing.T) {
	t.Parallel()
	r := newRig(t, file2)
	source := r.source
	r.source = Source{}
	r.restartWithPassword("")
	r.setUser("ann", "on", ">1")
	r.source = source
	r.restartWith(file2)
	r.wantLogins("ann:2 default:123")
}

func TestEditUndoesSavedFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.restartWith(file1)
	r.setUser("cy", "on", ">3")
	r.must(r.loader.Save())
	r.restartWith(file1)
	r.wantLogins("ann:1 bob:1 default:123")
}

func TestRollingRestartAfterLoad(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	for _, n := range nodes {
		n.write(file2)
	}
	nodes[0].must(nodes[0].loader.Load(t.Context()))
	wantProblems(nodes, "", "", "")
	nodes[2].restartWith(file3)
	nodes[0].wantLogins("ann:3 default:123")
	wantProblems(nodes, "", "", "")
}

func TestDifferentFilesAtOnce(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	nodes[0].restartWith(file2)
	nodes[1].restartWith(file3)
	wantProblems(nodes, overridden, "", "")
	nodes[0].restartWith(file3)
	wantProblems(nodes, "", "", "")
}

func TestUpgradeAppliesNothing(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	for _, n := range nodes { // a directory of format 4 has neither
		n.rows, n.history = map[string][]byte{}, nil
	}
	for i, file := range []string{file2, file1, file1} {
		nodes[i].restartWith(file)
	}
	wantProblems(nodes, ageUnknown, "", "")
	nodes[0].restartWith(file2)
	nodes[0].wantLogins("ann:1 bob:1 default:123")
	nodes[1].restartWith(file2)
	nodes[0].wantLogins("ann:2 default:123")
	wantProblems(nodes, "", "", "")
}

func TestSIGHUPAppliesNothing(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	nodes[0].write(file2)
	nodes[0].must(nodes[0].loader.Reload(nodes[0].source))
	wantProblems(nodes, notStarted, "", "")
	nodes[0].wantLogins("ann:1 bob:1 default:123")
	nodes[0].open()
	nodes[0].wantProblem(Due)
	wantProblems(nodes, "", "", "")
	nodes[0].wantLogins("ann:2 default:123")
}

// Lines may stand beside users that commands have made. A line that is gone is a change all the same.
func TestUserLinesBesideCommands(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	restartWith := func(text string) {
		r.source = Source{Lines: acl.SplitLines("redis.conf", text)}
		r.open()
		r.must(r.reconcile())
	}
	restartWith(file1)
	r.setUser("cy")
	r.setUser("ann", "resetpass", ">2")
	restartWith(file2 + "\nuser bob on >1")
	r.wantProblem("")
	r.wantLogins("ann:2 bob:1 cy: default:123")
	restartWith(file2)
	r.wantLogins("ann:2 default:123")
	restartWith("")
	r.wantProblem("")
	r.wantLogins("ann:2 default:123")
}

// model follows three nodes from the outside. A file, or a table, is the password of its one user.
type model struct {
	*rapid.T
	cluster *register
	nodes   []*modelNode

	applied map[int]bool // files that the cluster has to remember
	latest  int          // the last of them; 0 if it may have none
}

type modelNode struct {
	*rig
	file    int          // on its disk
	started int          // at its last start, ACL LOAD or ACL SAVE; 0: it has a new disk
	calm    bool         // no fault has hit that
	changed map[int]bool // files that it has seen change, and may not have dealt with
	// held is the last of its files that was in force while it had it; after a crash, those that may
	// be. To keep that file, or to go back to it from one that was refused, leaves nothing to do.
	held map[int]bool
}

const modelFiles = 9

func modelFile(n int) string { return fmt.Sprintf("user ann on >%d", n) }

func (m *model) table() int {
	for n := 1; n <= modelFiles; n++ {
		if m.cluster.users.Lookup("ann").Accepts(fmt.Append(nil, n)) {
			return n
		}
	}
	return 0
}

func (m *model) drawNode() *modelNode {
	return m.nodes[rapid.IntRange(0, len(m.nodes)-1).Draw(m.T, "node")]
}

func (m *model) isInForce(file int) bool { return file == m.table() || file == m.latest }

// remember notes a file that the cluster has applied, or has found to be in force.
func (m *model) remember(file int) {
	m.applied[file], m.latest = true, file
}

// restart starts a node, which may crash at any write, and then starts again.
func (m *model) restart(n *modelNode) {
	before, changed := m.table(), n.file != n.started
	n.changed[n.file] = n.changed[n.file] || changed && n.started != 0
	may := n.changed[n.file] && (!m.applied[n.file] || n.held[m.latest])
	must := may && !m.applied[n.file] && changed && n.calm && !n.held[n.file]
	n.open()
	m.cluster.in, m.cluster.lands = rapid.IntRange(-4, 3).Draw(m.T, "crash at"), rapid.Bool().Draw(m.T, "lands")
	err := n.reconcile()
	crashed, refused := err != nil, errors.Is(err, ErrRefused)
	m.cluster.in = 0
	m.cluster.failed.Store(false)
	switch after := m.table(); {
	case after != before && (!may || after != n.file):
		m.Fatalf("a start with file %d has changed table %d to %d", n.file, before, after)
	case after != n.file && must && (!crashed || refused):
		m.Fatalf("file %d is not applied: %s", n.file, n.loader.Problem())
	}
	if h := decode[history](m.cluster.history); m.table() == n.file && h.latest() == n.loader.situation().file.digest && h.Table == digestOf(m.cluster.users) {
		m.remember(n.file)
	} else if m.table() != before {
		m.Fatalf("file %d is applied, and not remembered", n.file)
	}
	if m.table() != before {
		clear(n.held)
	}
	n.held[n.file] = n.held[n.file] || m.isInForce(n.file)
	if n.calm = !crashed; !crashed {
		n.started, n.changed = n.file, map[int]bool{}
	} else if refused { // the operator gives it the users that are in force
		n.file, n.started = m.table(), -1
		n.write(modelFile(n.file))
		m.restart(n)
	} else if rapid.Bool().Draw(m.T, "other file") { // it is down, and comes back with any file
		m.edit(n)
		n.started = -1 // whether it has recorded the start is unknown
		m.restart(n)
	} else {
		m.restart(n)
	}
}

func (m *model) edit(n *modelNode) {
	n.file = rapid.IntRange(1, modelFiles).Draw(m.T, "file")
	n.write(modelFile(n.file))
}

// check lets all nodes see the users, and demands that none keeps quiet about a changed file.
func (m *model) check(*rapid.T) {
	for _, n := range m.nodes {
		n.must(n.reconcile())
	}
	for i, n := range m.nodes {
		if m.isInForce(n.file) {
			n.held = map[int]bool{n.file: true}
		}
		if !n.held[n.file] && n.loader.Problem() == "" {
			m.Fatalf("node %d has file %d, the table is %d, and all is well", i, n.file, m.table())
		}
	}
}

// TestModel runs the loaders of three nodes through changed files, rollbacks, crashes, lost disks,
// commands and an upgrade. A start applies a file exactly by the rule, no changed file is passed over
// in silence, and ACL LOAD of a file that all nodes have always ends the warnings.
func TestModel(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		m := &model{T: t, cluster: new(register), applied: map[int]bool{}}
		for i := range 3 {
			n := &modelNode{file: 1, started: 1, calm: true, changed: map[int]bool{}, held: map[int]bool{1: true}}
			n.rig = newMember(t, m.cluster, filepath.Join(dir, fmt.Sprint(i)), "")
			n.restartWith(modelFile(1))
			m.nodes = append(m.nodes, n)
		}
		m.remember(1)
		t.Repeat(map[string]func(*rapid.T){
			"":        m.check,
			"restart": func(*rapid.T) { m.restart(m.drawNode()) },
			"roll out": func(*rapid.T) {
				n := m.drawNode()
				m.edit(n)
				m.restart(n)
			},
			"wipe": func(*rapid.T) {
				n := m.drawNode()
				n.wipe()
				n.started, n.changed, n.held = 0, map[int]bool{}, map[int]bool{}
				m.edit(n)
				m.restart(n)
			},
			"ACL SETUSER": func(t *rapid.T) {
				m.nodes[0].setUser("ann", "resetpass", fmt.Sprint(">", rapid.IntRange(1, modelFiles).Draw(t, "password")))
			},
			"ACL LOAD": func(*rapid.T) {
				n := m.drawNode()
				m.edit(n)
				n.must(n.loader.Load(context.Background()))
				n.started = n.file
				m.remember(n.file)
			},
		})
		for _, n := range m.nodes {
			n.write(modelFile(m.nodes[0].file))
		}
		m.nodes[0].must(m.nodes[0].loader.Load(context.Background()))
		for _, n := range m.nodes {
			n.wantProblem("")
		}
	})
}

// A saved file is no change, wherever ACL SAVE is cut off: it must not undo what came after it.
func TestSavedFileIsNoChange(t *testing.T) {
	t.Parallel()
	for crashAt := range 3 {
		nodes := threeNodes(t)
		n := nodes[0]
		n.setUser("cy", "on", ">1")
		n.in = crashAt
		err := n.loader.Save()
		n.failed.Store(false)
		if text, _ := os.ReadFile(n.source.File); (err == nil) == (string(text) == file1) {
			t.Errorf("ACL SAVE returns %v, and the file is %q", err, text)
		}
		nodes[1].write(file2)
		n.must(nodes[1].loader.Load(t.Context()))
		n.open()
		wantProblems(nodes, "", "", "")
		n.wantLogins("ann:2 default:123")
	}
}
