package system

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/process"
)

const (
	// Replicas is how many copies of the data a replicated system keeps, and its initial nodes.
	Replicas = 3
	// Ports is how many ports a system may use, from Options.Port on.
	Ports = 70
)

// System is one of the servers or clusters that are compared.
type System struct {
	Name      string
	Version   string        // the program and its release
	Program   string        // the binary of dynaring; empty: the system is another server
	Nodes     process.Group // clients of a single node use the first
	HTTPAddrs []string      // where the nodes serve profiles; only dynaring does
	Loader

	options measure.Options
	ready   func(ctx context.Context) bool
	reach   func(context.Context, load.Servers, Interface) (load.Servers, error)
	save    func(ctx context.Context) error // nil: a node writes its tables when it starts
}

// Loader sends loads to a system, as load.Servers does.
type Loader interface {
	Write(ctx context.Context, r load.Request, n int) error
	Measure(ctx context.Context, l load.Load, length time.Duration) (load.Result, error)
}

// Spec says how to start a system.
type Spec struct {
	Name   string
	launch func(s *System, o measure.Options) error
}

// ErrMissing says that a system's program is not installed.
var ErrMissing = errors.New("not installed")

// Start returns when the system takes writes, and all its nodes are connected.
func (spec Spec) Start(ctx context.Context, o measure.Options) (*System, error) {
	s := &System{Name: spec.Name, options: o}
	err := spec.launch(s, o)
	if err == nil {
		err = s.WaitUntilReady(ctx)
	}
	if err != nil {
		s.Nodes.Stop()
		return nil, err
	}
	return s, nil
}

// Addr returns the address of the node that plain clients use.
func (s *System) Addr() string { return fmt.Sprintf("%s:%d", ipOf(s.options, 0), s.options.Port) }

// SparePort returns a port among the system's own that none of its nodes uses.
func (s *System) SparePort() int { return s.options.Port + Ports - 1 }

// WaitUntilReady returns when all nodes are connected and have the same data.
func (s *System) WaitUntilReady(ctx context.Context) error {
	return waitForNodes(ctx, s.Nodes, s.ready)
}

// DiskUsage returns the bytes of the first node's files, and how many of them hold its data
// rather than a write-ahead log. It restarts the node if that is what empties its memtables.
func (s *System) DiskUsage(ctx context.Context) (all, tables int64, err error) {
	dir := dataDir(s.options, 0)
	if s.save != nil {
		err = s.save(ctx)
		return SpaceOf(dir), TablesOf(dir), err
	}
	all = SpaceOf(dir)
	s.Nodes[0].Stop()
	restarted, err := s.Nodes[0].Command.Start()
	if err != nil {
		return 0, 0, err
	}
	s.Nodes[0] = restarted
	if err := s.WaitUntilReady(ctx); err != nil {
		return 0, 0, err
	}
	// Until a compaction ends, both its input and its output are on disk.
	err = s.Nodes.WaitForIdle(ctx, time.Second, StartLimit)
	return all, TablesOf(dir), err
}

func (s *System) launchNode(o measure.Options, i int, program string, args ...string) error {
	p, err := startNode(o, i, program, args...)
	if err == nil {
		s.Nodes = append(s.Nodes, p)
	}
	return err
}

// startNode starts the program of a system's ith node, which serves clients at o.Port+i.
func startNode(o measure.Options, i int, program string, args ...string) (*launch.Process, error) {
	l, err := net.Listen("tcp", launch.Loopback(o.Port+i))
	if err != nil {
		return nil, fmt.Errorf("%w: choose other ports with -port", err)
	}
	l.Close()
	if err := os.MkdirAll(dataDir(o, i), 0o700); err != nil {
		return nil, err
	}
	return launch.Command{Program: program, Args: args, Env: o.Env, LogFile: cmp.Or(o.Log, dataDir(o, i)+".log"), Host: HostOf(o, i)}.Start()
}

// HostOf returns the host of a system's ith node; nil: it runs on loopback.
func HostOf(o measure.Options, i int) *netlab.Host {
	if len(o.Hosts) == 0 {
		return nil
	}
	return o.Hosts[i%len(o.Hosts)]
}

func ipOf(o measure.Options, i int) string {
	if host := HostOf(o, i); host != nil {
		return host.Addr()
	}
	return "127.0.0.1"
}

func dataDir(o measure.Options, i int) string { return filepath.Join(o.Dir, strconv.Itoa(o.Port+i)) }

// findProgram looks beside dynaring's binary, where `make servers` puts programs, and then in PATH.
func findProgram(o measure.Options, name string) (string, error) {
	beside, _ := filepath.Abs(filepath.Join(filepath.Dir(o.Binary), name))
	for _, place := range []string{beside, name} {
		if path, err := exec.LookPath(place); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is %w", name, ErrMissing)
}

// release finds the version in what programs print about themselves.
var release = regexp.MustCompile(`(?:^dynaring |^kvrocks (?:version )?|v=)(\S+)`)

// VersionOf returns the release that a program names when it gets an argument.
func VersionOf(program, arg string) string {
	out, _ := exec.Command(program, arg).Output()
	if found := release.FindSubmatch(out); found != nil {
		return string(found[1])
	}
	return "of unknown version"
}
