package settings

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/resp/admin"
)

const loopbackHost = "127.0.0.1"

// redisConf turns the lines of a redis.conf into flags and parameters of CONFIG.
type redisConf struct {
	given map[string]bool // flags on the command line and in the environment
	flags *flag.FlagSet
	set   func(flag, value string) error
	draft *admin.Draft
	// last holds the effective lines: as in Redis, the last one of each parameter.
	last    map[string]redisLine
	renames renames
	users   []redisLine
	notes   []string // warnings about behaviour that differs from Redis
	errs    errorList
}

// applyRedisConf applies a redis.conf, except for flags that are set already.
func (s *Settings) applyRedisConf(fs *flag.FlagSet, text []byte, set func(flag, value string) error) error {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	c, err := readRedisConf(s.File, text, given)
	if err != nil {
		return err
	}
	c.flags, c.set = fs, set
	c.applyAddresses()
	c.applyLineFlags()
	c.applyDataDir()
	s.RedisData = c.redisData()
	c.applyDump(&s.Node.Backups)
	s.Node.RedisConfig = append(c.applyParameters(), s.Node.RedisConfig...)
	s.Node.Renames = append(c.renames, s.Node.Renames...)
	c.applyUsers(&s.Node.Users)
	s.Node.NoDebug = !c.allowsDebug()
	s.Notes, s.Unused = c.notes, c.unusedLines()
	if len(c.errs) > 0 { // also report what validation would refuse next
		next := *s
		next.Resolve(fs)
		c.errs = append(c.errs, next.Node.Validate())
	}
	return errors.Join(c.errs...)
}

// readRedisConf reads the lines of a redis.conf, and of the files that it includes.
func readRedisConf(file string, text []byte, given map[string]bool) (*redisConf, error) {
	draft, err := admin.NewDraft()
	if err != nil {
		return nil, err
	}
	var lines redisLines
	lines.read(file, text)
	c := &redisConf{given: given, draft: draft, last: map[string]redisLine{}, errs: lines.errs}
	for i, l := range lines.all {
		if l.name == UserFlag { // its rules may be quoted as one word, as the flag's are
			l.name, l.words = "user", strings.Split(l.value(), " ")
			lines.all[i] = l
		}
		name, _ := c.draft.Find(l.name)
		c.last[cmp.Or(name, l.name)] = l
	}
	for _, l := range lines.all {
		c.addLine(l)
	}
	return c, nil
}

// valkeyNames maps Valkey's names of supported parameters to Redis's.
var valkeyNames = map[string]string{
	"commandlog-execution-slower-than": "slowlog-log-slower-than", "commandlog-slow-execution-max-len": "slowlog-max-len",
}

// plainName matches the names of parameters.
var plainName = regexp.MustCompile(`^[a-z][a-z0-9]*([._-][a-z0-9]+)*$`)

// addLine applies a line, or records what is wrong with it. Parameters that Redis cannot change
// at run time are not validated here: those that matter become flags, which validate them.
func (c *redisConf) addLine(l redisLine) {
	name, settable := c.draft.Find(cmp.Or(valkeyNames[l.name], l.name))
	r, refused := unsupportedLines[cmp.Or(name, l.name)]
	switch {
	case refused && c.enables(l, name) && !c.given[r.flag]:
		c.errs.add(l.at, "%s: %s", l.name, r.why)
	case refused && c.enables(l, name):
		c.note("the line %s has no effect: %s", l.name, r.why)
	case refused:
	case l.name == RescueFlag: // see applyUsers
	case l.name == "user":
		c.users = append(c.users, l)
	case strings.ContainsAny(l.name, "<>"): // a password, which the error below would quote
		c.errs.add(l.at, "this is no parameter: all rules of a user belong on one line")
	case l.name == renameFlag:
		c.addRename(l)
	case name == "activedefrag": // CONFIG SET refuses yes, as a Redis without its own allocator does
	case name != "" && settable:
		c.setParameter(l, name)
	case name != "", slices.Contains(lineFlags, l.name): // it means nothing, or has a flag
	default:
		c.addUnknownLine(l)
	}
}

// setParameter sets a parameter as a line says.
func (c *redisConf) setParameter(l redisLine, name string) {
	value := strings.TrimSpace(l.value())
	if name == "save" && value != "" || name == strict.ParameterName { // their lines add up
		value = strings.TrimSpace(c.draft.Value(name) + " " + value)
	}
	if err := c.draft.Set(name, value); err != nil {
		c.errs.add(l.at, "%s %s: %w", l.name, l.value(), err)
	}
}

// misspelt suggests the supported parameter that a name may be a typo of.
func misspelt(name string) string {
	matter := []string{"appendfsync", "appendonly", "bind", "databases", "include", "port", "dir", renameFlag, strict.ParameterName}
	for parameter := range parameterFlags {
		if !isClientTLSFlag(parameter) { // Valkey has more with similar names
			matter = append(matter, parameter)
		}
	}
	return cli.Suggest(name, matter, "")
}

// unsupported explains why a node cannot do what a line asks for.
type unsupported struct {
	flag string // the flag that replaces the line: if it is set, the line only causes a warning
	why  string
}

var unsupportedLines = map[string]unsupported{
	"cluster-enabled": {"join", "name the nodes of the cluster with --join, and create it with dynaring cluster init; " +
		"cluster-aware clients connect to --cluster-addr"},
	"socket-mark-id": {"", "outgoing connections cannot be marked: remove the line, and let the firewall mark them by the node's user or cgroup"},
	"loadmodule":     {"", "modules cannot be loaded here: remove the line"},
	"replicaof":      {"join", "nodes have no master: name the nodes of the cluster with --join"},
	"sentinel":       {"", "this is the file of a Sentinel, not of a server: every node is its own Sentinel, with --sentinel-addr and --sentinel-name"},
}

// enables reports whether a line is effective and turns its feature on. name is the canonical
// name of the parameter, if it is one.
func (c *redisConf) enables(l redisLine, name string) bool {
	if name != "" && c.last[name].at != l.at {
		return false
	}
	return !slices.Contains([]string{"", "0", "no", "no one"}, strings.ToLower(l.value()))
}

// setFlag sets a flag as a line says.
func (c *redisConf) setFlag(l redisLine, flag, value string) {
	if c.given[flag] && differsFromFlag(c.flags, flag, value) {
		c.noteOverridden(l, flag)
	}
	if err := c.set(flag, value); err != nil {
		c.errs.add(l.at, "%s %s: %w", l.name, l.value(), cmp.Or(errors.Unwrap(err), err))
	}
}

// applyAddresses sets the address flags. Without a bind line, Redis listens on all interfaces.
func (c *redisConf) applyAddresses() {
	bind, port, tlsPort := c.last["bind"], cmp.Or(c.last["port"].value(), "6379"), c.draft.Value("tls-port")
	if c.given["addr"] {
		c.noteOverridden(bind, "addr") // the line may have restricted access
		c.applyTLSPort(tlsPort, c.givenHosts())
		return
	}
	hasTLSAddr := c.given["tls-addr"] || c.last["tls-addr"].at != ""
	onlyTLS := port == "0" && (tlsPort != "0" || hasTLSAddr)
	if n, err := strconv.Atoi(port); !onlyTLS && (err != nil || n < 1 || n > 65535) {
		c.errs.add(c.last["port"].at, "port %s: a node needs a TCP port, 1 to 65535, even with a Unix socket: change the line, or set --addr", port)
		return
	}
	hosts := bindHosts(bind)
	if len(hosts) == 0 {
		c.errs.add(bind.at, "bind %s: name an address of this machine, or set --addr", bind.value())
		return
	}
	c.applyTLSPort(tlsPort, hosts)
	if !onlyTLS {
		c.setFlag(bind, "addr", joinAddrs(hosts, port))
		c.keepNodePortsLocal(hosts[0], c.last["port"], port)
		return
	}
	c.setFlag(c.last["port"], "addr", config.Off)
	if !hasTLSAddr {
		c.keepNodePortsLocal(hosts[0], c.last["tls-port"], tlsPort)
	}
}

// applyTLSPort sets --tls-addr, if the file asks for a TLS port.
func (c *redisConf) applyTLSPort(port string, hosts []string) {
	switch {
	case port == "0":
	case c.last["tls-addr"].at != "":
		c.note("the line tls-port has no effect: the file has tls-addr too")
	default:
		c.setFlag(c.last["tls-port"], "tls-addr", joinAddrs(hosts, port))
	}
}

// givenHosts returns the hosts of --addr, or those of the bind line if --addr is off.
func (c *redisConf) givenHosts() (hosts []string) {
	for addr := range strings.SplitSeq(c.flags.Lookup("addr").Value.String(), ",") {
		if host, _, err := net.SplitHostPort(addr); err == nil && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	if hosts == nil {
		return bindHosts(c.last["bind"])
	}
	return hosts
}

// joinAddrs returns a port at several hosts, as a flag takes it.
func joinAddrs(hosts []string, port string) string {
	var all []string
	for _, host := range hosts {
		all = append(all, net.JoinHostPort(host, port))
	}
	return strings.Join(all, ",")
}

// keepNodePortsLocal puts the ports that are not for clients on loopback if the node is a single
// one: only clients need to reach it from other machines. They do at host and port, which l sets.
func (c *redisConf) keepNodePortsLocal(host string, l redisLine, port string) {
	ip := net.ParseIP(host)
	if c.given["join"] || c.given["cluster-secret"] || host == "localhost" || ip != nil && ip.IsLoopback() {
		return
	}
	alone, err := loopbackNode(port)
	if err != nil {
		c.errs.add(l.at, "%s %s: %w", l.name, port, err)
		return
	}
	var implied redisLine // no line sets these, so overriding them needs no warning
	c.setFlag(implied, "peer-addr", alone.PeerAddr)
	c.setFlag(implied, "gossip-addr", alone.GossipAddr)
	c.setFlag(implied, "http-addr", alone.HTTPAddr)
	if host == "" || ip != nil && ip.IsUnspecified() {
		c.setFlag(implied, "advertise-host", loopbackHost)
	}
}

// bindHosts returns the hosts of a bind line. The prefix - marks an address that the machine
// may lack; the node itself treats ::1 that way.
func bindHosts(bind redisLine) (all []string) {
	everywhere := []string{""} // by IPv4 and IPv6
	if bind.at == "" {
		return everywhere
	}
	for _, word := range bind.words {
		host, optional := strings.CutPrefix(word, "-")
		switch {
		case host == "::*" || host == "::":
			return everywhere
		case host == "*":
			host = "0.0.0.0"
		case host == "" || optional && host != "::1" && !isLocalAddress(host):
			continue
		}
		all = append(all, host)
	}
	return all
}

// isLocalAddress reports whether this machine has an address.
func isLocalAddress(host string) bool {
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err == nil {
		ln.Close()
	}
	return err == nil
}

// applyDataDir sets the data directory: a folder of its own inside Redis's dir.
func (c *redisConf) applyDataDir() {
	line := c.last["dir"]
	if line.at == "" || c.given["data-dir"] {
		c.noteOverridden(line, "data-dir")
		return
	}
	if _, err := os.Stat(line.value()); errors.Is(err, os.ErrNotExist) { // the node would found an empty cluster there
		c.errs.add(line.at, "dir %s does not exist: mount its volume, or create the folder", line.value())
	}
	c.setFlag(line, "data-dir", filepath.Join(line.value(), dataSubdir))
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// applyParameters sets the flags that stand for parameters, and returns the parameters that have none.
func (c *redisConf) applyParameters() (others []admin.Parameter) {
	for _, p := range c.draft.Changed() {
		switch flag := parameterFlags[p.Name]; flag {
		case "":
			isOverridden := p.Name == "appendfsync" && c.given["durability"]
			if p.Name != "tls-port" && !isOverridden { // for tls-port, applyAddresses has set a flag
				others = append(others, p)
			}
		case "log-level":
			c.setFlag(c.last[p.Name], flag, admin.LevelOf(p.Value).String())
		default:
			c.setFlag(c.last[p.Name], flag, p.Value)
		}
	}
	for _, name := range []string{"databases", "unixsocket", "unixsocketperm"} {
		if l, ok := c.last[name]; ok {
			c.setFlag(l, name, l.value())
		}
	}
	if only, sync := c.last["appendonly"], c.last["appendfsync"]; only.at != "" || sync.at != "" {
		durability := "interval"
		if c.draft.Value("appendfsync") == "always" {
			durability = "always"
		}
		c.setFlag(c.last[cmp.Or(sync.name, only.name)], "durability", durability)
	}
	return others
}

// allowsDebug reports whether local clients may use DEBUG. As in Redis, they may not unless a line says so.
func (c *redisConf) allowsDebug() bool {
	l := c.last["enable-debug-command"]
	switch strings.ToLower(l.value()) {
	case "yes", "local":
		return true
	case "no", "":
	default:
		c.errs.add(l.at, "%s %s: use no, local or yes", l.name, l.value())
	}
	return false
}

// note adds a warning for the log, once.
func (c *redisConf) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.notes, text) {
		c.notes = append(c.notes, text)
	}
}

// noteOverridden notes that a line, if the file has it, has no effect because a flag is given.
func (c *redisConf) noteOverridden(l redisLine, flag string) {
	if l.at != "" {
		c.note("the line %s has no effect: --%s is given, on the command line or in the environment", l.name, flag)
	}
}

// RedisAdvice returns what to do with a parameter that redis-server takes on its command line.
func RedisAdvice(name string) string {
	draft, err := admin.NewDraft()
	if err != nil {
		return ""
	}
	switch parameter, settable := draft.Find(name); {
	case parameterFlags[parameter] != "":
		return "did you mean --" + parameterFlags[parameter] + "?"
	case name == "user":
		return "did you mean --" + UserFlag + "?"
	case parameter == "tls-port":
		return "did you mean --tls-addr?"
	case settable:
		return fmt.Sprintf("write it as --%s %q", RedisConfigFlag, name+" VALUE")
	case unsupportedLines[parameter].why != "":
		return unsupportedLines[parameter].why
	case parameter != "":
		return "it has no effect here: remove it"
	}
	return ""
}
