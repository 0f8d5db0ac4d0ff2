package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/ports"
)

// localOptions are the values of the flags of `local`.
type localOptions struct {
	nodes  int
	port   int
	dir    string
	serve  settings
	passed []string // environment lines of the flags that go to every node
}

const (
	localHost = "127.0.0.1"
	// maxLocalNodes keeps the derived ports of the nodes apart: with more than 1000 nodes,
	// the gossip port of one would be the RESP port of another.
	maxLocalNodes = 64
	// localReadyTimeout bounds the wait for the cluster to answer.
	localReadyTimeout = 60 * time.Second
	localPollEvery    = 100 * time.Millisecond
	// localStopTimeout bounds the wait for the nodes' clean stop.
	localStopTimeout = 30 * time.Second
)

// perNode are the flags of serve that local sets for each node itself.
var perNode = []string{
	"name", "addr", "cluster-addr", "peer-addr", "gossip-addr", "http-addr",
	"advertise-host", "unixsocket", "unixsocketperm", "join", "data-dir", "weight", "zone",
}

func (a app) localCommand() *ffcli.Command {
	o := localOptions{nodes: 3, port: 7001}
	fs := flag.NewFlagSet("dynaring local", flag.ContinueOnError)
	fs.Var((*number)(&o.nodes), "nodes", "`NUMBER` nodes, named n1, n2, …")
	fs.Var((*number)(&o.port), "port", "`PORT` n1's port for Redis clients; the others follow")
	fs.StringVar(&o.dir, "dir", "dynaring-data", "`DIR` where the data is, one folder a node, and the logs")
	serve := flag.NewFlagSet("", flag.ContinueOnError)
	o.serve.register(serve)
	serve.VisitAll(func(f *flag.Flag) {
		if !slices.Contains(perNode, f.Name) {
			fs.Var(f.Value, f.Name, f.Usage)
		}
	})
	groups := append([]flagGroup{{"This cluster", []string{"nodes", "port", "dir"}}}, serveGroups[1:]...)
	return &ffcli.Command{
		Name:       "local",
		ShortUsage: "dynaring local [--nodes 3] [--port 7001] [flags of serve]",
		ShortHelp:  "Run a cluster on this machine, one process a node.",
		LongHelp: `Starts the nodes, waits until the cluster answers, says how to connect, and later
what goes wrong. A node that dies is started again; one that is asked to stop stays
away. Each node's log is a file in --dir. Ctrl-C stops them all cleanly; started
again on the same --dir, they go on with their data. Flags of serve are passed on to
every node.`,
		FlagSet:   fs,
		Options:   o.serve.sources(fs),
		UsageFunc: func(c *ffcli.Command) string { return usageText(c, groups) },
		Exec: func(ctx context.Context, args []string) error {
			if err := noArgs(args); err != nil {
				return err
			}
			fs.Visit(func(f *flag.Flag) {
				if serve.Lookup(f.Name) != nil && f.Name != "config" {
					o.passed = append(o.passed, envName(f.Name)+"="+f.Value.String())
				}
			})
			return a.local(ctx, o)
		},
	}
}

// envName returns the environment variable of a flag.
func envName(flagName string) string {
	return envPrefix + "_" + strings.ToUpper(strings.ReplaceAll(flagName, "-", "_"))
}

// configs returns the settings of every node, n1 first.
func (o localOptions) configs() ([]config.Config, error) {
	if o.nodes < 1 || o.nodes > maxLocalNodes {
		return nil, fmt.Errorf("--nodes %d: use 1 to %d", o.nodes, maxLocalNodes)
	}
	if o.serve.node.CacheBytes == unsetCache {
		o.serve.node.CacheBytes = usualCache(ownMemory(), o.nodes)
	}
	var all []config.Config
	var gossip []string
	for i := range o.nodes {
		c := o.serve.node
		c.Name = fmt.Sprintf("n%d", i+1)
		c.Addr, c.Also = localAddrs(o.port + i)
		c.DataDir = filepath.Join(o.dir, c.Name)
		c, err := c.Complete()
		if err != nil {
			return nil, err
		}
		if err := c.Validate(); err != nil {
			return nil, err
		}
		all, gossip = append(all, c), append(gossip, c.GossipAddr)
	}
	for i := range all {
		all[i].Join = gossip
	}
	return all, nil
}

// localAddrs returns the addresses of a port on this machine: clients take localhost for either.
func localAddrs(port int) (addr string, also []string) {
	text := strconv.Itoa(port)
	return net.JoinHostPort(localHost, text), []string{net.JoinHostPort("::1", text)}
}

// portsFree returns an error that names the first address that is in use already. No node
// may be started then: if another cluster has these ports, the new nodes would join it.
func portsFree(configs []config.Config) error {
	for _, c := range configs {
		_, port, _ := net.SplitHostPort(c.Addr)
		for _, at := range c.Listeners() {
			l, err := net.Listen("tcp", at.Addr)
			if ports.NoLocalV6(at.Addr, err) {
				continue
			}
			if err != nil {
				return fmt.Errorf("%s's --%s: %w: does another cluster run on this machine, or a node that was started by hand? Stop it, for example with redis-cli -p %s SHUTDOWN, or choose another --port", c.Name, at.Flag, err, port)
			}
			l.Close()
		}
	}
	return nil
}

// serveArgs returns the command line of one node. Every flag that differs
// between nodes is set, so that nothing in the environment can make two nodes
// the same.
func serveArgs(c config.Config) []string {
	return []string{
		"serve",
		"--name=" + c.Name,
		"--addr=" + addresses{&c.Addr, &c.Also}.String(),
		"--cluster-addr=", // as --addr says
		"--peer-addr=" + c.PeerAddr,
		"--gossip-addr=" + c.GossipAddr,
		"--http-addr=" + c.HTTPAddr,
		"--advertise-host=" + c.AdvertiseHost,
		"--unixsocket=",
		"--unixsocketperm=",
		"--join=" + strings.Join(c.Join, ","),
		"--data-dir=" + c.DataDir,
		"--cache=" + strconv.FormatInt(c.CacheBytes, 10),
		"--weight=1",
		"--zone=",
		"--config=",
	}
}

// childEnv returns the environment of a node: that of this process, with its settings
// replaced by those in passed. These are no command line arguments, because passwords must
// not be seen in the list of processes.
func childEnv(env, passed []string) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(line string) bool {
		return strings.HasPrefix(line, envPrefix+"_") || strings.HasPrefix(line, "NOTIFY_SOCKET=") // a node is not the service
	})
	return append(env, passed...)
}

// child describes the process of one node.
func (o localOptions) child(c config.Config) *child {
	words := slices.Clone(o.passed)
	for i, line := range words {
		name, value, _ := strings.Cut(line, "=")
		if placeholder, ok := secretFlags[name]; ok {
			value = placeholder
		}
		words[i] = name + "=" + quoted(value)
	}
	words = append(words, os.Args[0], "serve", "--name", c.Name, "--addr", addresses{&c.Addr, &c.Also}.String(), "--data-dir", quoted(c.DataDir), "--join", strings.Join(c.Join, ","))
	return &child{
		name: c.Name, args: serveArgs(c), env: childEnv(os.Environ(), o.passed),
		log: filepath.Join(o.dir, c.Name+".log"), byHand: strings.Join(words, " "),
	}
}

// secretFlags are the environment variables of settings whose values are not printed, and what is printed instead.
var secretFlags = map[string]string{
	envName("requirepass"): "PASSWORD", envName("cluster-secret"): "SECRET", envName("cluster-secret-also"): "SECRET",
}

// quoted quotes a word for a shell, if it needs that.
func quoted(word string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-./:,=", r)
	}
	if word != "" && strings.IndexFunc(word, special) < 0 {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// local runs the cluster until a signal stops it, or no node is left.
func (a app) local(ctx context.Context, o localOptions) error {
	configs, err := o.configs()
	if err != nil {
		return err
	}
	if err := errors.Join(portsFree(configs), leftOut(o.dir, configs)); err != nil {
		return err
	}
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find the program itself to start the nodes with: %w", err)
	}
	say := func(format string, args ...any) { fmt.Fprintf(a.stdout, format+"\n", args...) }
	later := func(format string, args ...any) { say(time.Now().Format(time.TimeOnly)+"  "+format, args...) }
	nodes := newFleet(exe, later)
	nodes.hangups, nodes.deserted = hangups()
	ctx, stop := untilSignal(ctx, func(string) { say("\nStopping the nodes. The same command starts them again, with their data.") })
	defer stop()
	say("Starting %d nodes. Their data and their logs are in %s.\n", len(configs), o.dir)
	for _, c := range configs {
		if err := nodes.start(o.child(c)); err != nil {
			return errors.Join(err, nodes.stop(localStopTimeout))
		}
	}
	return a.attend(ctx, nodes, &watcher{configs: configs, nodes: nodes, say: say}, later, o)
}

// attend keeps the nodes running until ctx ends, and meanwhile reports how they are.
func (a app) attend(ctx context.Context, nodes *fleet, w *watcher, later func(string, ...any), o localOptions) error {
	watching, end := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() {
		err := w.comeUp(watching)
		if watching.Err() == nil {
			a.greet(w.configs, o, err)
		}
		w.say = later
		w.watch(watching)
	})
	defer done.Wait()
	defer end()
	return nodes.attend(ctx)
}
