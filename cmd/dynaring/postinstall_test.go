package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// standInForNode starts a process whose command line, environment and directory are those of a running
// `dynaring serve redis.conf`, and returns its ID.
func standInForNode(t *testing.T, conf string, env []string) int {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"serve": "read end\n", "redis.conf": "bind 127.0.0.1\n" + conf} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	node := exec.Command("sh", "serve", "redis.conf")
	node.Dir, node.Env = dir, append([]string{"PATH=" + os.Getenv("PATH")}, env...)
	input, err := node.StdinPipe()
	if err == nil {
		err = node.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		input.Close()
		_ = node.Wait() // read has failed
	})
	return node.Process.Pid
}

// An upgrade of the package restarts a node only if the new release would start with that node's settings.
func TestPackageRestartsOnlyValidNodes(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the packages are for Linux")
	}
	script, err := os.ReadFile("../../packaging/scripts/postinstall.sh")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		conf string
		env  []string
		want string
	}{
		{"tls-replication yes", nil, "RESTARTED"},
		{"tls-replication yes", []string{"DYNARING_JOIN=127.0.0.1:7380"}, "plain text"},
		{"cluster-secret s3cret", nil, "DYNARING_CLUSTER_SECRET"},
	} {
		bin := t.TempDir()
		fake := "#!/bin/sh\ncase $1 in show) echo " + strconv.Itoa(standInForNode(t, c.conf, c.env)) + ";; try-restart) echo RESTARTED;; esac\n"
		for _, name := range []string{"systemctl", "deb-systemd-invoke"} {
			if err := os.WriteFile(filepath.Join(bin, name), []byte(fake), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		upgrade := exec.Command("sh", "-c", strings.ReplaceAll(string(script), "/run/systemd/system", bin), "postinstall", "configure", "0.14.0")
		upgrade.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH")) // which has dynaring: see TestMain
		out, err := upgrade.CombinedOutput()
		if got := string(out); err != nil || !strings.Contains(got, c.want) || strings.Contains(got, "RESTARTED") == strings.Contains(got, "not restarted") {
			t.Errorf("%s with %v: %v: %s", c.conf, c.env, err, out)
		}
	}
}
