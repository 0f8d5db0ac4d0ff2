package local

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/serve"
	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// options are the values of the flags of `local`.
type options struct {
	home   string // of the databases, once a site is added
	nodes  int    // in each site
	sites  int
	port   int
	dir    string
	tls    bool
	serve  settings.Settings
	passed []string // environment lines of the flags that go to every node

	sentinelOffset int // of a node's Sentinel port from its port for clients; 0: the preferred one
}

const (
	host = "127.0.0.1"
	// maxNodes keeps the derived ports of the nodes apart: with more than 1000 nodes,
	// the gossip port of one would be the RESP port of another.
	maxNodes = 64
	// readyTimeout bounds the wait for the cluster to answer.
	readyTimeout = 60 * time.Second
	pollEvery    = 100 * time.Millisecond
	// stopTimeout bounds the wait for the nodes' clean stop.
	stopTimeout = 30 * time.Second
)

// perNode are the flags of serve that local sets for each node itself.
var perNode = []string{
	"name", "addr", "cluster-addr", "peer-addr", "gossip-addr", "http-addr",
	"sentinel-addr", "tls-addr", "tls-cluster-addr", "tls-sentinel-addr", "replica-addr", "tls-replica-addr",
	"cluster-replica-addr", "tls-cluster-replica-addr",
	"advertise-host", "unixsocket", "unixsocketperm", "join", "first-nodes", "data-dir", "weight", "zone",
}

// runner is one run of the command.
type runner cli.Output

// Command returns `dynaring local`.
func Command(out cli.Output) *ffcli.Command {
	a := runner(out)
	o := options{nodes: 3, sites: 1, port: 7001}
	fs := flag.NewFlagSet("dynaring local", flag.ContinueOnError)
	fs.Var((*cli.Number)(&o.nodes), "nodes", "`NUMBER` nodes in each site, named n1, n2, …")
	fs.Var((*cli.Number)(&o.sites), "sites", "`NUMBER` sites (data centres), named east, west, …; see --site-delay")
	fs.StringVar(&o.home, "home", "", "`SITE` the only site that writes, as locks and queues need: east;\nor none, so that every site writes. A new cluster with several sites needs it")
	fs.Var((*cli.Number)(&o.port), "port", "`PORT` n1's port for Redis clients; the others follow")
	fs.StringVar(&o.dir, "dir", "dynaring-data", "`DIR` for the data, in one folder per node, and the logs")
	fs.BoolVar(&o.tls, "tls", false, "serve clients, Sentinel and the other nodes by TLS only, with\ncertificates that are made in DIR/tls; --tls-auth-clients is optional")
	serveFlags := flag.NewFlagSet("", flag.ContinueOnError)
	o.serve.Register(serveFlags)
	serveFlags.VisitAll(func(f *flag.Flag) {
		if !slices.Contains(perNode, f.Name) {
			fs.Var(f.Value, f.Name, f.Usage)
		}
	})
	groups := append([]cli.FlagGroup{{Title: "This cluster", Flags: []string{"nodes", "sites", "home", "port", "dir", "tls"}}}, settings.Groups[1:]...)
	return &ffcli.Command{
		Name:       "local",
		ShortUsage: "dynaring local [--nodes 3] [--sites 2 --home east] [--port 7001] [--tls] [flags of serve]",
		ShortHelp:  "Run a cluster on this machine, one process per node.",
		LongHelp: `Starts the nodes, waits until the cluster answers, says how to connect, and later
what goes wrong. A node that dies is started again; one that is asked to stop stays
down. Each node's log is a file in --dir. Ctrl-C stops them all cleanly; started
again on the same --dir, they go on with their data. Flags of serve are passed on to
every node. Each node also answers as a Sentinel, at its port + 11000 if that is free.`,
		FlagSet:   fs,
		Options:   o.serve.Sources(fs),
		UsageFunc: func(c *ffcli.Command) string { return cli.UsageText(c, groups) },
		Exec: func(ctx context.Context, args []string) error {
			if err := cmp.Or(cli.NoArgs(args), o.checkSites()); err != nil {
				return err
			}
			if o.tls {
				if err := o.useOwnCertificates(fs); err != nil {
					return err
				}
			}
			fs.Visit(func(f *flag.Flag) {
				if serveFlags.Lookup(f.Name) != nil && f.Name != "config" {
					o.passed = append(o.passed, cli.EnvName(f.Name)+"="+f.Value.String())
				}
			})
			return a.run(ctx, o)
		},
	}
}

// configs returns the settings of every node, n1 first.
func (o options) configs() ([]config.Config, error) {
	if o.nodes < 1 || o.nodes > maxNodes {
		return nil, fmt.Errorf("--nodes %d: use 1 to %d", o.nodes, maxNodes)
	}
	settings.DivideMemory(&o.serve.Node, o.total())
	var all []config.Config
	var gossip []string
	for i := range o.total() {
		c, err := o.node(i).Complete()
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

// node returns the settings of the node with index i, without the derived ones. A node that is added
// later is in the last site.
func (o options) node(i int) config.Config {
	c := o.serve.Node
	c.Name = fmt.Sprintf("n%d", i+1)
	c.DataDir = filepath.Join(o.dir, c.Name)
	if o.sites > 1 {
		c.Site = siteNames[min(i/o.nodes, o.sites-1)]
	}
	sentinelPort := o.port + i + cmp.Or(o.sentinelOffset, sentinelOffsets[0])
	if o.tls {
		c.Addr, c.Also = config.Off, nil
		c.TLSAddr, c.TLSAlso = loopbackAddrs(o.port + i)
		c.TLSSentinelAddr, c.TLSSentinelAlso = loopbackAddrs(sentinelPort)
	} else {
		c.Addr, c.Also = loopbackAddrs(o.port + i)
		c.SentinelAddr, c.SentinelAlso = loopbackAddrs(sentinelPort)
	}
	return c
}

// login returns the connection flags that reach the nodes as the default user.
func (o options) login() connect.Flags {
	f := connect.Flags{Password: o.serve.Node.RequirePass}
	if !o.tls {
		return f
	}
	files := certificatesIn(o.dir)
	f.TLS, f.CACert = true, files.authority.cert
	if o.serve.Node.ClientCerts.AuthClients == "yes" {
		f.Cert, f.Key = files.client.cert, files.client.key
	}
	return f
}

// useOwnCertificates makes the certificates of --tls, and sets the flags of serve that name them.
func (o options) useOwnCertificates(fs *flag.FlagSet) error {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	for _, p := range o.serve.Node.RedisConfig {
		given[strings.ToLower(p.Name)] = true
	}
	files := certificatesIn(o.dir)
	var errs []error
	for _, f := range files.flags() {
		if given[f[0]] {
			return fmt.Errorf("--tls makes its own certificates: leave out --%s, or start the nodes with dynaring serve", f[0])
		}
		errs = append(errs, fs.Set(f[0], f[1]))
	}
	if !given["tls-auth-clients"] {
		errs = append(errs, fs.Set("tls-auth-clients", "optional"))
	}
	return errors.Join(append(errs, files.ensure(time.Now()))...)
}

// serveArgs returns the command line of one node. Every flag that differs
// between nodes is set, so that nothing in the environment can make two nodes
// the same.
func serveArgs(c config.Config) []string {
	return []string{
		"serve",
		"--name=" + c.Name,
		"--addr=" + addrList(c.Addr, c.Also),
		"--tls-addr=" + addrList(c.TLSAddr, c.TLSAlso),
		"--cluster-addr=", "--tls-cluster-addr=", "--replica-addr=", "--tls-replica-addr=", // as the two above say
		"--cluster-replica-addr=", "--tls-cluster-replica-addr=",
		"--sentinel-addr=" + addrList(c.SentinelAddr, c.SentinelAlso),
		"--tls-sentinel-addr=" + addrList(c.TLSSentinelAddr, c.TLSSentinelAlso),
		"--peer-addr=" + c.PeerAddr,
		"--gossip-addr=" + c.GossipAddr,
		"--http-addr=" + c.HTTPAddr,
		"--advertise-host=" + c.AdvertiseHost,
		"--unixsocket=",
		"--unixsocketperm=",
		"--join=" + strings.Join(c.Join, ","),
		"--first-nodes=",
		"--data-dir=" + c.DataDir,
		"--cache=" + strconv.FormatInt(c.CacheBytes, 10),
		"--request-memory=" + strconv.FormatInt(c.RequestMemory, 10),
		"--weight=1",
		"--zone=",
		"--site=" + c.Site,
		"--config=",
	}
}

// childEnv returns a node's environment: that of this process, with its settings replaced by
// those in passed. Settings go through the environment because passwords must not appear in the
// process list.
func childEnv(env, passed []string) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(line string) bool {
		return strings.HasPrefix(line, cli.EnvPrefix+"_") || strings.HasPrefix(line, "NOTIFY_SOCKET=") // systemd supervises this process, not its children
	})
	return append(env, passed...)
}

// child describes the process of one node.
func (o options) child(c config.Config) *child {
	words := slices.Clone(o.passed)
	for i, line := range words {
		name, value, _ := strings.Cut(line, "=")
		if placeholder, ok := secretFlags[name]; ok {
			value = placeholder
		}
		words[i] = name + "=" + cli.ShellQuote(value)
	}
	words = append(words, os.Args[0], "serve", "--name", c.Name, "--addr", addrList(c.Addr, c.Also))
	if o.tls {
		words = append(words, "--tls-addr", addrList(c.TLSAddr, c.TLSAlso), "--tls-sentinel-addr", addrList(c.TLSSentinelAddr, c.TLSSentinelAlso))
	} else {
		words = append(words, "--sentinel-addr", addrList(c.SentinelAddr, c.SentinelAlso))
	}
	if o.sites > 1 {
		words = append(words, "--site", c.Site)
	}
	words = append(words, "--data-dir", cli.ShellQuote(c.DataDir), "--join", strings.Join(c.Join, ","))
	return &child{
		name: c.Name, args: serveArgs(c), env: childEnv(os.Environ(), o.passed),
		log: filepath.Join(o.dir, c.Name+".log"), manualCommand: strings.Join(words, " "),
	}
}

// secretFlags are the environment variables of settings whose values are not printed, and what is printed instead.
var secretFlags = map[string]string{
	cli.EnvName("requirepass"): "PASSWORD", cli.EnvName("cluster-secret"): "SECRET", cli.EnvName("cluster-secret-also"): "SECRET",
	cli.EnvName("tls-key-file-pass"): "PASSWORD", cli.EnvName(settings.UserFlag): "RULES",
	cli.EnvName(settings.RescueFlag): "PASSWORD",
}

// run runs the cluster until a signal stops it, or no node is left.
func (a runner) run(ctx context.Context, o options) error {
	o.sentinelOffset = o.freeSentinelOffset()
	configs, err := o.configs()
	if err != nil {
		return err
	}
	login := o.login()
	login.Node = configs[0].MainAddr()
	target, err := login.Target()
	if err != nil {
		return err
	}
	if err := errors.Join(o.checkHome(configs), checkPortsFree(configs), checkNoNodeOmitted(o.dir, configs)); err != nil {
		return err
	}
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find the program itself to start the nodes with: %w", err)
	}
	say := func(format string, args ...any) { fmt.Fprintf(a.Stdout, format+"\n", args...) }
	later := func(format string, args ...any) { say(time.Now().Format(time.TimeOnly)+"  "+format, args...) }
	nodes := newSupervisor(exe, later)
	nodes.hangups, nodes.terminalGone = serve.Hangups()
	ctx, stop := cli.UntilSignal(ctx, func(string) { say("\nStopping the nodes. The same command starts them again, with their data.") })
	defer stop()
	say("Starting %d nodes. Their data and their logs are in %s.\n", len(configs), o.dir)
	w := &watcher{configs: configs, target: target, nodes: nodes, say: say, selfFounding: foundsItself(configs), home: o.home}
	for _, c := range configs {
		child := o.child(c)
		if w.selfFounding && c.Site == configs[0].Site {
			child.firstArgs = []string{firstNodesFlag(configs)}
		}
		if err := nodes.start(child); err != nil {
			return errors.Join(err, nodes.stop(stopTimeout))
		}
	}
	return a.supervise(ctx, nodes, w, later, o)
}

// supervise keeps the nodes running until ctx ends, and meanwhile reports how they are.
func (a runner) supervise(ctx context.Context, nodes *supervisor, w *watcher, later func(string, ...any), o options) error {
	watching, end := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() {
		err := w.awaitReady(watching)
		if watching.Err() == nil {
			a.printWelcome(w.configs, o, w.denied, err)
		}
		w.say = later
		w.watch(watching)
	})
	defer done.Wait()
	defer end()
	return nodes.supervise(ctx)
}
