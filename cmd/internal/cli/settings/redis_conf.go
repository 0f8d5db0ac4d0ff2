package settings

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/admin"
)

const loopbackHost = "127.0.0.1"

// redisConf turns the lines of a redis.conf into flags and parameters of CONFIG.
type redisConf struct {
	given map[string]bool // flags on the command line and in the environment
	flags *flag.FlagSet
	set   func(flag, value string) error
	draft *admin.Draft
	// last holds the lines that count: in Redis, the last one of each parameter.
	last    map[string]redisLine
	unknown []string
	notes   []string // what somebody who moves in from Redis may not expect
	errs    errorList
}

// applyRedisConf sets what a redis.conf says, except where a flag says it already.
func (s *Settings) applyRedisConf(fs *flag.FlagSet, text []byte, set func(flag, value string) error) error {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	c, err := readRedisConf(s.File, text, given)
	if err != nil {
		return err
	}
	c.flags, c.set = fs, set
	c.applyAddresses()
	c.applyDataDir()
	s.Node.RedisConfig = append(c.applyParameters(), s.Node.RedisConfig...)
	c.noteIgnored()
	s.Notes = c.notes
	if len(c.errs) > 0 { // then what the node would refuse next is named at once, too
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
	for _, l := range lines.all {
		name, _ := c.draft.Find(l.name)
		c.last[cmp.Or(name, l.name)] = l
	}
	for _, l := range lines.all {
		c.addLine(l)
	}
	return c, nil
}

// valkeyNames are what Valkey calls parameters that act here.
var valkeyNames = map[string]string{
	"commandlog-execution-slower-than": "slowlog-log-slower-than", "commandlog-slow-execution-max-len": "slowlog-max-len",
}

// plainName matches the names of parameters. Every release of Redis and Valkey has some new ones.
var plainName = regexp.MustCompile(`^[a-z][a-z0-9]*([._-][a-z0-9]+)*$`)

// addLine takes a line into account, or notes what is wrong with it. Parameters that cannot be set
// while Redis runs are not checked: those that mean something here have a flag, which does.
func (c *redisConf) addLine(l redisLine) {
	name, settable := c.draft.Find(cmp.Or(valkeyNames[l.name], l.name))
	r, refused := unsupportedLines[cmp.Or(name, l.name)]
	switch {
	case refused && c.enables(l, name) && !c.given[r.flag]:
		c.errs.add(l.at, "%s: %s", l.name, r.why)
	case refused && c.enables(l, name):
		c.note("the line %s has no effect: %s", l.name, r.why)
	case refused:
	case name == "activedefrag": // CONFIG SET refuses yes, as a Redis without its own allocator does
		if l.value() != "no" {
			c.note("the line activedefrag has no effect here")
		}
	case name != "" && settable:
		c.setParameter(l, name)
	case name != "": // it means nothing, or has a flag
	case misspelt(l.name) != "" || !plainName.MatchString(l.name):
		c.errs.add(l.at, "Redis has no parameter %q%s", l.name, misspelt(l.name))
	default:
		c.unknown = append(c.unknown, l.name)
	}
}

// setParameter sets a parameter as a line says.
func (c *redisConf) setParameter(l redisLine, name string) {
	value := strings.TrimSpace(l.value())
	if name == "save" && value != "" { // its lines add up
		value = strings.TrimSpace(c.draft.Value(name) + " " + value)
	}
	if err := c.draft.Set(name, value); err != nil {
		c.errs.add(l.at, "%s %s: %w", l.name, l.value(), err)
	}
}

// misspelt returns which parameter may be meant, of those that matter here.
func misspelt(name string) string {
	matter := []string{"appendfsync", "appendonly", "bind", "databases", "include", "port", "dir"}
	for parameter := range parameterFlags {
		matter = append(matter, parameter)
	}
	return cli.Suggest(name, matter, "")
}

// unsupported is why a node cannot do what a line asks for.
type unsupported struct {
	flag string // does it in another way: with this flag, the line is accepted
	why  string
}

var unsupportedLines = map[string]unsupported{
	"aclfile": {"requirepass", "there is one user here, default: give it a password with requirepass, or --requirepass"},
	"cluster-enabled": {"join", "name the nodes of the cluster with --join, and found it with dynaring cluster init; " +
		"cluster-aware clients connect to --cluster-addr"},
	"loadmodule":     {"", "modules cannot be loaded here: remove the line"},
	"rename-command": {"", "commands keep their names here: remove the line"},
	"replicaof":      {"join", "nodes have no master: name the nodes of the cluster with --join"},
	"sentinel":       {"", "there is no Sentinel here, as there is no master: this is not the redis.conf of a server"},
	"tls-port": {"", "clients' connections cannot be encrypted yet: remove the line, and let a program such as stunnel " +
		"accept them"},
	"user": {"requirepass", "there is one user here, default, who may do everything: give it a password with requirepass, or --requirepass"},
}

// enables reports whether a line asks for what its name stands for, and counts. name is that of the
// parameter, if it is one.
func (c *redisConf) enables(l redisLine, name string) bool {
	if name != "" && c.last[name].at != l.at || l.name == "user" && c.isDefaultUser(l) {
		return false
	}
	return !slices.Contains([]string{"", "0", "no", "no one"}, strings.ToLower(l.value()))
}

var allPermissions = regexp.MustCompile(`^ on (nopass |(skip-)?sanitize-payload |#[0-9a-f]{64} |~\* |&\* )*\+@all $`)

// isDefaultUser reports whether a line describes the user who is here, as CONFIG REWRITE of Redis does
// at the end of every file. Its password is then in the line requirepass, too.
func (c *redisConf) isDefaultUser(l redisLine) bool {
	rules := " " + strings.Join(l.words[1:], " ") + " "
	return l.words[0] == "default" && allPermissions.MatchString(rules) &&
		(strings.Contains(rules, " nopass ") || c.last["requirepass"].value() != "")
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

// applyAddresses sets the addresses. Redis without a line bind serves all networks.
func (c *redisConf) applyAddresses() {
	if c.given["addr"] {
		c.noteOverridden(c.last["bind"], "addr") // it may have kept other networks out
		return
	}
	bind, port := c.last["bind"], cmp.Or(c.last["port"].value(), "6379")
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		c.errs.add(c.last["port"].at, "port %s: a node needs a TCP port, 1 to 65535, also beside a Unix socket: change the line, or set --addr", port)
		return
	}
	hosts := bindHosts(bind)
	if len(hosts) == 0 {
		c.errs.add(bind.at, "bind %s: name an address of this machine, or set --addr", bind.value())
		return
	}
	var all []string
	for _, host := range hosts {
		all = append(all, net.JoinHostPort(host, port))
	}
	c.setFlag(bind, "addr", strings.Join(all, ","))
	host, ip := hosts[0], net.ParseIP(hosts[0])
	if c.given["join"] || c.given["cluster-secret"] || host == "localhost" || ip != nil && ip.IsLoopback() {
		return
	}
	// Only clients come from elsewhere: the node has no others to work with.
	alone, err := config.Config{Name: "alone", Addr: net.JoinHostPort(loopbackHost, port)}.Complete()
	if err != nil {
		c.errs.add(c.last["port"].at, "port %s: %w", port, err)
		return
	}
	var implied redisLine // no line asks for these, so a flag overrules none
	c.setFlag(implied, "peer-addr", alone.PeerAddr)
	c.setFlag(implied, "gossip-addr", alone.GossipAddr)
	c.setFlag(implied, "http-addr", alone.HTTPAddr)
	if host == "" || ip != nil && ip.IsUnspecified() {
		c.setFlag(implied, "advertise-host", loopbackHost)
	}
}

// bindHosts returns what a line bind names. A - stands before an address that the machine may lack; the
// node itself knows that of ::1.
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

// applyDataDir sets where the data are: in a folder of their own, beside the files of Redis.
func (c *redisConf) applyDataDir() {
	line := c.last["dir"]
	if line.at == "" || c.given["data-dir"] {
		c.noteOverridden(line, "data-dir")
		return
	}
	ours := filepath.Join(line.value(), "dynaring")
	c.setFlag(line, "data-dir", ours)
	if _, err := os.Stat(ours); err == nil {
		return
	}
	for _, name := range []string{
		cmp.Or(c.last["dbfilename"].value(), "dump.rdb"), cmp.Or(c.last["appenddirname"].value(), "appendonlydir"),
		cmp.Or(c.last["appendfilename"].value(), "appendonly.aof"),
	} {
		if file := filepath.Join(line.value(), name); exists(file) {
			c.note("the keys in %s are not read: docs/moving-from-redis.md shows how to copy them", file)
			return
		}
	}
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
			others = append(others, p)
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
		if c.draft.Value("appendonly") == "yes" && c.draft.Value("appendfsync") == "always" {
			durability = "always"
		}
		c.setFlag(c.last[cmp.Or(sync.name, only.name)], "durability", durability)
	}
	return others
}

// startupParameters are the parameters that are only set at a start, and that this file turns into flags.
var startupParameters = []string{"bind", "port", "dir", "databases", "unixsocket", "unixsocketperm"}

// noteIgnored notes the lines without effect that the node itself does not get to see. The node logs the
// others, as it does for CONFIG SET.
func (c *redisConf) noteIgnored() {
	var inert []string
	for _, name := range slices.Sorted(maps.Keys(c.last)) {
		known, settable := c.draft.Find(name)
		if _, refused := unsupportedLines[name]; known == "" || settable || refused || slices.Contains(startupParameters, name) {
			continue
		}
		switch warning, differs := c.draft.Ignored(name, c.last[name].value()); {
		case warning != "":
			c.note("%s", warning)
		case differs:
			inert = append(inert, name)
		}
	}
	if len(inert) > 0 {
		c.note("these lines have no effect here: %s", strings.Join(inert, ", "))
	}
	if len(c.unknown) > 0 {
		c.note("these lines are not known here, and do nothing: %s", strings.Join(c.unknown, ", "))
	}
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
	case settable:
		return fmt.Sprintf("write it as --%s %q", RedisConfigFlag, name+" VALUE")
	case unsupportedLines[parameter].why != "":
		return unsupportedLines[parameter].why
	case parameter != "":
		return "it means nothing here, leave it out"
	}
	return ""
}
