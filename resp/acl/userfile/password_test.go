package userfile

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/resp/acl"
)

// Each character is a password.
func TestPasswordRule(t *testing.T) {
	t.Parallel()
	const upgraded, newDisk = "upgrade", "new disk"
	for _, c := range []struct {
		name                string
		valid, seen, latest string // of the cluster
		before, now         string // the node's requirepass
		want                string // valid afterwards
	}{
		{"a new cluster gets the password", "", "", "", newDisk, "1", "1"},
		{"an open cluster gets a first password", "", "", "", "", "1", "1"},
		{"a change revokes all others", "13", "1", "1", "1", "2", "2"},
		{"a change ends a rotation", "12", "1", "1", "1", "2", "2"},
		{"a change replaces the password of a command", "3", "", "", "", "2", "2"},
		{"a second node's change leaves the next rotation alone", "23", "12", "2", "1", "2", "23"},
		{"a restart undoes no CONFIG SET", "2", "12", "2", "1", "1", "2"},
		{"a restart undoes no ACL SETUSER", "2", "1", "1", "1", "1", "2"},
		{"a restart undoes no nopass", "", "1", "1", "1", "1", ""},
		{"a node that has missed a change is not obeyed", "3", "123", "3", "1", "2", "3"},
		{"a rollback is obeyed", "2", "12", "2", "2", "1", "1"},
		{"a removal opens nothing", "1", "1", "1", "1", "", "1"},
		{"an old password that is added again stays revoked", "23", "123", "", "", "1", "23"},
		{"a new disk brings no old password back", "2", "12", "2", newDisk, "1", "2"},
		{"nor one that the cluster has forgotten", "2", "2", "2", newDisk, "1", "2"},
		{"nor one that commands have replaced", "2", "", "", newDisk, "1", "2"},
		{"nor one that was removed", "", "1", "", newDisk, "1", ""},
		{"a new disk ends a rotation", "12", "1", "1", newDisk, "2", "2"},
		{"but not backwards", "12", "12", "2", newDisk, "1", "12"},
		{"a new disk without a password opens nothing", "1", "1", "1", newDisk, "", "1"},
		{"an upgrade keeps the password", "", "", "", upgraded, "1", "1"},
		{"an upgrade keeps those of commands too", "3", "", "", upgraded, "1", "13"},
		{"a late upgrade brings no password back", "2", "2", "2", upgraded, "1", "2"},
		{"nodes that become equal revoke the other password", "12", "12", "", "1", "2", "2"},
	} {
		var valid []acl.PasswordHash
		for password := range strings.SplitSeq(c.valid, "") {
			valid = append(valid, acl.HashPassword(password))
		}
		s := situation{file: content{users: acl.Initial()}, users: acl.Initial().WithDefaultPasswords(valid)}
		for password := range strings.SplitSeq(c.seen, "") {
			s.history.Passwords.Seen = append(s.history.Passwords.Seen, requirePass{password: password}.digest())
		}
		s.history.Passwords.Latest = requirePass{password: c.latest}.digest()
		switch s.requirePass.password = c.now; c.before {
		case upgraded:
		case newDisk:
			s.requirePass.record.Origin = fromNewDisk
		default:
			s.requirePass.record = passwordRecord{Origin: fromRecord, Last: requirePass{password: c.before}.digest()}
		}
		after := s.afterRequirePass()
		if got := validPasswords(after.users); got != c.want {
			t.Errorf("%s: the passwords are %q, want %q", c.name, got, c.want)
		}
		if after.requirePass.isDue() || after.passwordEffect() != keepPasswords {
			t.Errorf("%s: requirepass counts twice", c.name)
		}
	}
}

// An older change overrides no later one, and no rotation locks anybody out (invariant: revocations last).
func TestOrderOfPasswordChanges(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, steps, want string
		isIgnored         bool
	}{
		{"revoked by CONFIG SET", ">2 stop =3 start2", "3", true},
		{"revoked by resetpass", ">2 stop resetpass,>3 start2", "3", true},
		{"revoked by a restart", ">2 stop roll3 start2", "3", true},
		{"revoked alone", ">2 stop <2 start2", "1", true},
		{"revoked by nopass", ">2 stop nopass start2", "", true},
		{"added and revoked unseen", "stop >2 <2 start2", "1", true},
		{"revoked while the node ran", ">2 resetpass,>3 start2", "3", true},
		{"a missed revocation is no rollback", "=2 stop =1 start2", "1", true},
		{"nor is a change from a revoked password", "start2 resetpass,>3 start1", "3", true},
		{"a missed rotation is not undone", ">2 stop >3 start2", "123", false},
		{"overtaken by CONFIG SET", "alone2 =3 start2", "3", true},
		{"overtaken by ACL SETUSER", "alone2 resetpass,>3 start2", "3", true},
		{"overtaken by a restart", "alone2 roll3 start2", "3", true},
		{"overtaken by the same password", "alone2 =3 =1 start2", "1", true},
		{"overtaken before the node has learnt the users", "open2 =3 start2", "3", true},
		{"overtaken while the node is cut off", "alone2 wait =3 heal", "3", true},
		{"ignored for good", "alone2 =3 start2 start2", "3", true},

		{"a change waits for a majority", "alone2 alone2 start2", "2", false},
		{"other rules do not overtake it", "alone2 resetkeys start2", "2", false},
		{"a further change counts", "alone2 =3 start4", "4", false},
		{"a new password after a missed change", "stop =2 start3", "3", false},
		{"even if the members answer only after the start", "stop =2 alone3 heal", "3", false},
		{"a long wait harms no change", "alone2 wait heal", "2", false},
		{"a rotation", ">2 start2 roll2", "2", false},
		{"a rotation that began unseen", "stop >2 start2", "2", false},
		{"a rotation that ended unseen", "stop >2 roll2 start2", "2", false},
		{"a rollback", ">2 roll2 start2 start1 roll1", "1", false},
		{"a rollback halfway", ">2 start2 start1", "1", false},
		{"a rollback by rotation", ">2 roll2 start2 stop >1 start1", "1", false},
		{"a second attempt", ">2 start2 start1 start2", "2", false},
		{"a revoked password that a command adds again", ">2 <2 >2 start2", "2", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := playPasswordSteps(t, c.steps)
			n.wantPending("")
			if got, isIgnored := validPasswords(n.users), n.loader.PasswordIsIgnored(); got != c.want || isIgnored != c.isIgnored {
				t.Errorf("%s: the passwords are %q, and ignored is %v; want %q and %v", c.name, got, isIgnored, c.want, c.isIgnored)
			}
		})
	}
}

// playPasswordSteps returns a node of a cluster that began with the password 1. That node is down from
// "stop" until "start", and "alone" starts it without a majority until "heal". The other steps happen
// at another node: "=" is CONFIG SET, "roll" a restart, and the rest are rules of ACL SETUSER default.
func playPasswordSteps(t *testing.T, steps string) *rig {
	nodes := nodesWithPasswords(t, new(register), "1", "1")
	n, other := nodes[0], nodes[1]
	disconnect := func() { n.stale = cmp.Or(n.stale, &register{users: n.users, history: n.history}) }
	for step := range strings.FieldsSeq(steps) {
		verb := strings.TrimRight(step, "123456789")
		switch password := step[len(verb):]; verb {
		case "stop":
			disconnect()
		case "open", "alone":
			disconnect()
			n.requirePass = password
			if n.open(); verb == "alone" && n.reconcile() == nil {
				t.Fatalf("%s: a change needs no majority", steps)
			}
		case "start":
			n.stale = nil
			n.restartWithPassword(password)
		case "heal":
			n.stale = nil
		case "wait":
			time.Sleep(datingTime)
		case "roll":
			other.restartWithPassword(password)
		case "=":
			other.must(other.loader.SetPassword(t.Context(), password))
		default:
			other.setUser("default", strings.Split(step, ",")...)
		}
		if other.must(other.reconcile()); n.stale == nil {
			n.must(n.reconcile())
		}
	}
	return n
}

// validPasswords returns which of the passwords 1 to 9 the default user has.
func validPasswords(users *acl.Users) (valid string) {
	for password := range strings.SplitSeq("123456789", "") {
		if (situation{users: users}).hasPassword(acl.HashPassword(password)) {
			valid += password
		}
	}
	return valid
}

func (r *rig) restartWithPassword(password string) {
	r.Helper()
	r.requirePass = password
	r.open()
	r.must(r.reconcile())
}

// nodesWithPasswords returns a cluster whose nodes have no file.
func nodesWithPasswords(t rapid.TB, cluster *register, passwords ...string) (nodes []*rig) {
	for _, password := range passwords {
		n := &rig{TB: t, parser: acl.Parser{Commands: new(acl.Catalog)}, table: table{register: cluster, initial: acl.Initial()}}
		n.wipe()
		n.restartWithPassword(password)
		nodes = append(nodes, n)
	}
	return nodes
}

func (r *rig) wantPending(want string) {
	r.Helper()
	if got := r.loader.PendingPassword(); got != want {
		r.Errorf("the node's own password is %q, want %q", got, want)
	}
}

// openOldDirectory starts the node on the directory of a release in which each node had a requirepass of its own.
func (r *rig) openOldDirectory(password string) {
	r.Helper()
	r.rows, r.joining, r.requirePass = map[string][]byte{}, false, password
	r.open()
}

func TestUpgradeMergesPasswords(t *testing.T) {
	t.Parallel()
	cluster, nodes := new(register), []*rig(nil)
	for _, password := range []string{"1", "2", "", "3"} {
		n := &rig{TB: t, parser: acl.Parser{Commands: new(acl.Catalog)}, table: table{register: cluster, initial: acl.Initial()}}
		n.openOldDirectory(password)
		nodes = append(nodes, n)
	}
	nodes[0].setUser("ann")
	wantProblems(nodes[:3], "", "", "")
	nodes[2].wantLogins("ann: default:12")
	nodes[0].restartWithPassword("2")
	nodes[3].restartWithPassword("3")
	for _, n := range nodes {
		n.wantLogins("ann: default:2")
		if n.wantPending(""); n.loader.PasswordIsIgnored() != (n == nodes[3]) {
			t.Errorf("the password %q is ignored: %v", n.requirePass, n.loader.PasswordIsIgnored())
		}
	}
}

func TestChangedPasswordWaitsForMajority(t *testing.T) {
	t.Parallel()
	n := nodesWithPasswords(t, new(register), "1")[0]
	n.failed.Store(true)
	for range 2 {
		n.requirePass = "2"
		if n.open(); n.reconcile() == nil || !n.loader.IsUnsettled() {
			t.Error("the change needs no majority")
		}
		n.wantPending("2")
	}
	n.failed.Store(false)
	n.must(n.reconcile())
	n.wantPending("")
	n.wantLogins("default:2")
}

func TestCopiedDirectoryGetsOnlyNewPassword(t *testing.T) {
	t.Parallel()
	n := nodesWithPasswords(t, new(register), "1")[0]
	n.restartWithPassword("2")
	for _, step := range [][2]string{{"1", "default:2"}, {"3", "default:3"}} {
		n.joining = true
		n.restartWithPassword(step[0])
		n.wantLogins(step[1])
	}
}

func TestCommandRightAfterFounding(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.requirePass = "1"
	r.open()
	r.setUser("default", ">2")
	r.wantLogins("default:12")
}

func TestFileBesideRequirePass(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.requirePass = "1"
	r.restartWith(file1)
	r.restartWith(file2)
	r.wantLogins("ann:2 default:1")

	// A saved file has the password, and does not bring it back.
	r.must(r.loader.Save())
	saved, err := os.ReadFile(r.source.File)
	r.must(err)
	r.restartWithPassword("2")
	r.restartWith(string(saved) + "user bob on >3")
	r.wantLogins("ann:2 bob:3 default:2")

	// The file's own passwords replace requirepass.
	r.restartWith("user default on >3")
	r.wantLogins("default:3")
	r.restartWithPassword("1")
	r.wantLogins("default:3")
	r.wantProblem("")

	// No file opens the cluster.
	r.write("user default on nopass")
	r.must(r.loader.Load(t.Context()))
	r.wantLogins("default:3")
}

// The logins are those of Redis 7.0 and 8.8, except that no file opens a node.
func TestFileOverrulesRequirePass(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"user default on >2":     "default:2",
		"user default on >1 >2":  "default:12",
		"user default on":        "default:",
		"user default off":       "default:",
		"user default on nopass": "default:1",
		"user ann on >2":         "ann:2 default:1",
	} {
		for _, before := range []string{"no cluster", "", "1"} {
			r := newRig(t, "")
			if before != "no cluster" {
				r.restartWithPassword(before)
			}
			r.requirePass = "1"
			for range 2 {
				r.restartWith(file)
				r.wantLogins(want)
				r.wantPending("")
			}
			r.wipe()
			r.restartWith(file)
			r.wantLogins(want)
		}
	}
}

func TestOverruledRequirePass(t *testing.T) {
	t.Parallel()
	r := newRig(t, "user default on >2")
	r.requirePass = "1"
	r.open()
	r.wantPending("")
	r.must(r.reconcile())
	r.loader.ReloadPassword(t.Context(), "3")
	if r.wantLogins("default:2"); !r.loader.PasswordIsIgnored() {
		t.Error("nothing tells that requirepass is ignored")
	}

	// It guards the cluster from the moment in which the file no longer does.
	r.write("user ann on >2")
	r.must(r.loader.Load(t.Context()))
	r.wantLogins("ann:2 default:3")
}

func TestLineThatRepeatsRequirePass(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	hash := fmt.Sprintf("#%x", acl.HashPassword("1"))
	r.source = Source{Lines: acl.SplitLines("redis.conf", "user default on >2 "+hash), RequirePassHash: hash}
	r.restartWithPassword("1")
	r.must(r.loader.Load(t.Context()))
	r.wantLogins("default:12")
}

func TestOnlyNewNodeRefusesContradiction(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.source = Source{Contradiction: "redis.conf:2"}
	if err := New(Options{Source: r.source, Joining: true}).Open(); err == nil || !strings.Contains(err.Error(), "redis.conf:2: ") {
		t.Errorf("a new node starts with %v", err)
	}
	r.joining = false
	r.restartWithPassword("1")
	r.wantLogins("default:1")
}

func TestEveryChangeReplacesPasswordsOfFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, "user default on >1 >2")
	r.restartWithPassword("1")
	r.loader.ReloadPassword(t.Context(), "3")
	r.wantLogins("default:3")
	r.restartWithPassword("3")
	r.wantLogins("default:3")

	// ACL LOAD brings back the file's own password, but not the one that was requirepass.
	r.must(r.loader.Load(t.Context()))
	r.wantLogins("default:2")
}

func TestUpgradeKeepsRequirePassBesideFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, "user default on >2")
	r.restartWithPassword("")
	r.openOldDirectory("1")
	r.wantPending("1")
	for range 2 {
		r.restartWithPassword("1")
		r.wantLogins("default:12")
		r.wantProblem("")
		r.wipe()
	}
	if !strings.Contains(r.log.String(), "requirepass is valid only until") {
		t.Errorf("the log says:\n%s", &r.log)
	}
	r.restartWithPassword("1")
	r.restartWithPassword("3")
	r.wantLogins("default:3")
}

func TestFileTakesOverFromRequirePass(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	r.restartWithPassword("1")
	r.requirePass = ""
	r.restartWith("user default on >2")
	r.wantLogins("default:2")
}

func TestNewlineIsKeptAndNamed(t *testing.T) {
	t.Parallel()
	for password, want := range map[string]bool{"s3cret\n": true, "s3cret\r\n": true, "s3cret": false} {
		n := nodesWithPasswords(t, new(register), password)[0]
		if log := n.log.String(); strings.Contains(log, "newline") != want || strings.Contains(log, "s3cret") {
			t.Errorf("%q: the log says:\n%s", password, log)
		}
		if !n.users.Default().Accepts([]byte(password)) {
			t.Errorf("%q is not kept", password)
		}
	}
}

// Whatever nodes restart, crash or lose their disks, the last change alone is valid (invariant: revocations last).
func TestOnlyLastPasswordIsValid(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		cluster, last := new(register), 1
		nodes := nodesWithPasswords(t, cluster, "1", "1", "")
		restart := func(n *rig) {
			// A node that has missed a change, and dies before it has learnt that, cannot tell which is the later.
			wasUp := rapid.Bool().Draw(t, "was up")
			if wasUp {
				n.must(n.reconcile())
			}
			if n.open(); wasUp {
				cluster.in, cluster.lands = rapid.IntRange(-2, 4).Draw(t, "crash at"), rapid.Bool().Draw(t, "lands")
			}
			crashed := n.reconcile() != nil
			cluster.in = 0
			if cluster.failed.Store(false); crashed {
				n.restartWithPassword(n.requirePass)
			}
		}
		for range rapid.IntRange(1, 8).Draw(t, "steps") {
			n := nodes[rapid.IntRange(0, len(nodes)-1).Draw(t, "node")]
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				last++
				n.requirePass = fmt.Sprint(last)
			case 1:
				last++
				n.must(n.loader.SetPassword(t.Context(), fmt.Sprint(last)))
			case 2:
				last++
				n.setUser("default", "resetpass", fmt.Sprint(">", last))
			case 3:
				n.wipe()
				n.requirePass = fmt.Sprint(rapid.IntRange(1, last).Draw(t, "old password"))
			case 4:
				n.requirePass = fmt.Sprint(last)
			}
			restart(n)
			if got := validPasswords(cluster.users); got != fmt.Sprint(last) || n.loader.PendingPassword() != "" {
				t.Fatalf("valid are %q and %q, want only %d", got, n.loader.PendingPassword(), last)
			}
		}
	})
}
