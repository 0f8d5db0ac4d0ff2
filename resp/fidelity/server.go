package fidelity

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	startTime = 30 * time.Second      // how long a server may take to start
	startStep = 20 * time.Millisecond // between two checks whether it has started
	maxSocket = 100                   // bytes of a socket's path
	busOffset = 10000                 // a server's port + busOffset is the port of its cluster bus
	portTries = 100
)

// Start runs a real redis-server, with nothing on disk, until the test ends. It returns the server's
// Unix socket. Without the program, the test is skipped.
func Start(t testing.TB, program testenv.Program, needs Needs) string {
	t.Helper()
	socket, stop, err := startServer(program.Need(t), testenv.SocketDir(t), needs)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return socket
}

// DialUnix connects to a Unix socket.
func DialUnix(socket string) Dial {
	return func() (net.Conn, error) { return net.Dial("unix", socket) }
}

// startServer runs the program at path. Its Unix socket is in dir. stop ends the server.
func startServer(path, dir string, needs Needs) (socket string, stop func(), err error) {
	if socket = filepath.Join(dir, "redis.sock"); len(socket) > maxSocket {
		return "", nil, fmt.Errorf("the directory's name is too long for a socket: %s", dir)
	}
	if needs.Dump != "" {
		if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte(needs.Dump), 0o600); err != nil {
			return "", nil, err
		}
	}
	args := []string{"--unixsocket", socket, "--save", "", "--appendonly", "no",
		"--enable-debug-command", "local", "--dir", dir, "--requirepass", needs.Password}
	port := 0
	if needs.Cluster {
		args = append(args, "--cluster-enabled", "yes")
		if port, err = freePort(); err != nil {
			return "", nil, err
		}
	}
	cmd := exec.Command(path, append(args, "--port", strconv.Itoa(port))...)
	if err := cmd.Start(); err != nil {
		return "", nil, err
	}
	stop = func() {
		cmd.Process.Kill()
		cmd.Wait()
	}
	if err := serves(socket, needs); err != nil {
		stop()
		return "", nil, fmt.Errorf("redis-server: %w", err)
	}
	return socket, stop, nil
}

// serves waits until a server answers commands. With Needs.Cluster, it first gives the server
// all slots.
func serves(socket string, needs Needs) (err error) {
	ask := func(words ...string) (string, error) {
		args := make([][]byte, len(words))
		for i, w := range words {
			args[i] = []byte(w)
		}
		replies, err := exchange(func() (net.Conn, error) { return net.Dial("unix", socket) }, appendCommand(nil, args))
		return string(bytes.Join(replies, nil)), err
	}
	assigned := false
	for until := time.Now().Add(startTime); time.Now().Before(until); time.Sleep(startStep) {
		var reply string
		switch {
		case !needs.Cluster:
			_, err = ask("PING")
		case !assigned:
			_, err = ask("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
			assigned = err == nil
			continue
		default:
			if reply, err = ask("CLUSTER", "INFO"); err == nil && !strings.Contains(reply, "cluster_state:ok") {
				err = fmt.Errorf("%s", reply)
			}
		}
		if err == nil {
			return nil
		}
	}
	return fmt.Errorf("does not serve after %v: %w", startTime, err)
}

// freePort returns a free port whose port for the cluster bus is free too.
func freePort() (int, error) {
	for range portTries {
		port := 20000 + rand.IntN(20000)
		if free(port) && free(port+busOffset) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no port is free")
}

func free(port int) bool {
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		return false
	}
	l.Close()
	return true
}
