package main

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

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/admin"
)

// redisConf turns the lines of a redis.conf into flags and parameters of CONFIG.
type redisConf struct {
	given map[string]bool // flags on the command line and in the environment
	flags *flag.FlagSet
	set   func(flag, value string) error
	draft *admin.Draft
	// last holds the lines that count: in Redis, the last one of each parameter.
	last     map[string]redisLine
	unknown  []string
	notes    []string // what somebody who moves in from Redis may not expect
	mistakes mistakes
}

// moveIn sets what a redis.conf says, except where a flag says it already.
func (s *settings) moveIn(fs *flag.FlagSet, text []byte, set func(flag, value string) error) error {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	c, err := readRedisConf(s.file, text, given)
	if err != nil {
		return err
	}
	c.flags, c.set = fs, set
	c.address()
	c.data()
	s.node.RedisConfig = append(c.parameters(), s.node.RedisConfig...)
	c.warn()
	s.notes = c.notes
	if len(c.mistakes) > 0 { // then what the node would refuse next is named at once, too
		next := *s
		next.remember(fs)
		c.mistakes = append(c.mistakes, next.node.Validate())
	}
	return errors.Join(c.mistakes...)
}

// readRedisConf reads the lines of a redis.conf, and of the files that it includes.
func readRedisConf(file string, text []byte, given map[string]bool) (*redisConf, error) {
	draft, err := admin.NewDraft()
	if err != nil {
		return nil, err
	}
	var lines redisLines
	lines.read(file, text)
	c := &redisConf{given: given, draft: draft, last: map[string]redisLine{}, mistakes: lines.mistakes}
	for _, l := range lines.all {
		name, _ := c.draft.Find(l.name)
		c.last[cmp.Or(name, l.name)] = l
	}
	for _, l := range lines.all {
		c.add(l)
	}
	return c, nil
}

// newNames are what Valkey calls parameters that act here.
var newNames = map[string]string{
	"commandlog-execution-slower-than": "slowlog-log-slower-than", "commandlog-slow-execution-max-len": "slowlog-max-len",
}

// plainName matches the names of parameters. Every release of Redis and Valkey has some new ones.
var plainName = regexp.MustCompile(`^[a-z][a-z0-9]*([._-][a-z0-9]+)*$`)

// add takes a line into account, or notes what is wrong with it. Parameters that cannot be set
// while Redis runs are not checked: those that mean something here have a flag, which does.
func (c *redisConf) add(l redisLine) {
	name, settable := c.draft.Find(cmp.Or(newNames[l.name], l.name))
	r, refused := refusals[cmp.Or(name, l.name)]
	switch {
	case refused && c.asks(l, name) && !c.given[r.flag]:
		c.mistakes.add(l.at, "%s: %s", l.name, r.why)
	case refused && c.asks(l, name):
		c.note("the line %s has no effect: %s", l.name, r.why)
	case refused:
	case name == "activedefrag": // CONFIG SET refuses yes, as a Redis without its own allocator does
		if l.value() != "no" {
			c.note("the line activedefrag has no effect here")
		}
	case name != "" && settable:
		c.put(l, name)
	case name != "": // it means nothing, or has a flag
	case misspelt(l.name) != "" || !plainName.MatchString(l.name):
		c.mistakes.add(l.at, "Redis has no parameter %q%s", l.name, misspelt(l.name))
	default:
		c.unknown = append(c.unknown, l.name)
	}
}

// put sets a parameter as a line says.
func (c *redisConf) put(l redisLine, name string) {
	value := strings.TrimSpace(l.value())
	if name == "save" && value != "" { // its lines add up
		value = strings.TrimSpace(c.draft.Value(name) + " " + value)
	}
	if err := c.draft.Set(name, value); err != nil {
		c.mistakes.add(l.at, "%s %s: %w", l.name, l.value(), err)
	}
}

// misspelt returns which parameter may be meant, of those that matter here.
func misspelt(name string) string {
	matter := []string{"appendfsync", "appendonly", "bind", "databases", "include", "port", "dir"}
	for parameter := range parameterFlags {
		matter = append(matter, parameter)
	}
	return nearest(name, matter, "")
}

// impossible is why a node cannot do what a line asks for.
type impossible struct {
	flag string // does it in another way: with this flag, the line is accepted
	why  string
}

var refusals = map[string]impossible{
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

// asks reports whether a line asks for what its name stands for, and counts. name is that of the
// parameter, if it is one.
func (c *redisConf) asks(l redisLine, name string) bool {
	if name != "" && c.last[name].at != l.at || l.name == "user" && c.mayDoAll(l) {
		return false
	}
	return !slices.Contains([]string{"", "0", "no", "no one"}, strings.ToLower(l.value()))
}

var everything = regexp.MustCompile(`^ on (nopass |(skip-)?sanitize-payload |#[0-9a-f]{64} |~\* |&\* )*\+@all $`)

// mayDoAll reports whether a line describes the user who is here, as CONFIG REWRITE of Redis does
// at the end of every file. Its password is then in the line requirepass, too.
func (c *redisConf) mayDoAll(l redisLine) bool {
	rules := " " + strings.Join(l.words[1:], " ") + " "
	return l.words[0] == "default" && everything.MatchString(rules) &&
		(strings.Contains(rules, " nopass ") || c.last["requirepass"].value() != "")
}

// flag sets a flag as a line says.
func (c *redisConf) flag(l redisLine, flag, value string) {
	if c.given[flag] && saysOtherwise(c.flags, flag, value) {
		c.overruled(l, flag)
	}
	if err := c.set(flag, value); err != nil {
		c.mistakes.add(l.at, "%s %s: %w", l.name, l.value(), cmp.Or(errors.Unwrap(err), err))
	}
}

// address sets the addresses. Redis without a line bind serves all networks.
func (c *redisConf) address() {
	if c.given["addr"] {
		c.overruled(c.last["bind"], "addr") // it may have kept other networks out
		return
	}
	bind, port := c.last["bind"], cmp.Or(c.last["port"].value(), "6379")
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		c.mistakes.add(c.last["port"].at, "port %s: a node needs a TCP port, 1 to 65535, also beside a Unix socket: change the line, or set --addr", port)
		return
	}
	hosts := hosts(bind)
	if len(hosts) == 0 {
		c.mistakes.add(bind.at, "bind %s: name an address of this machine, or set --addr", bind.value())
		return
	}
	var all []string
	for _, host := range hosts {
		all = append(all, net.JoinHostPort(host, port))
	}
	c.flag(bind, "addr", strings.Join(all, ","))
	host, ip := hosts[0], net.ParseIP(hosts[0])
	if c.given["join"] || c.given["cluster-secret"] || host == "localhost" || ip != nil && ip.IsLoopback() {
		return
	}
	// Only clients come from elsewhere: the node has no others to work with.
	alone, err := config.Config{Name: "alone", Addr: net.JoinHostPort(localHost, port)}.Complete()
	if err != nil {
		c.mistakes.add(c.last["port"].at, "port %s: %w", port, err)
		return
	}
	var implied redisLine // no line asks for these, so a flag overrules none
	c.flag(implied, "peer-addr", alone.PeerAddr)
	c.flag(implied, "gossip-addr", alone.GossipAddr)
	c.flag(implied, "http-addr", alone.HTTPAddr)
	if host == "" || ip != nil && ip.IsUnspecified() {
		c.flag(implied, "advertise-host", localHost)
	}
}

// hosts returns what a line bind names. A - stands before an address that the machine may lack; the
// node itself knows that of ::1.
func hosts(bind redisLine) (all []string) {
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
		case host == "" || optional && host != "::1" && !isHere(host):
			continue
		}
		all = append(all, host)
	}
	return all
}

// isHere reports whether this machine has an address.
func isHere(host string) bool {
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err == nil {
		ln.Close()
	}
	return err == nil
}

// data sets where the data are: in a folder of their own, beside the files of Redis.
func (c *redisConf) data() {
	line := c.last["dir"]
	if line.at == "" || c.given["data-dir"] {
		c.overruled(line, "data-dir")
		return
	}
	ours := filepath.Join(line.value(), "dynaring")
	c.flag(line, "data-dir", ours)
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

// parameters sets the flags that stand for parameters, and returns the parameters that have none.
func (c *redisConf) parameters() (others []admin.Parameter) {
	for _, p := range c.draft.Changed() {
		switch flag := parameterFlags[p.Name]; flag {
		case "":
			others = append(others, p)
		case "log-level":
			c.flag(c.last[p.Name], flag, admin.LevelOf(p.Value).String())
		default:
			c.flag(c.last[p.Name], flag, p.Value)
		}
	}
	for _, name := range []string{"databases", "unixsocket", "unixsocketperm"} {
		if l, ok := c.last[name]; ok {
			c.flag(l, name, l.value())
		}
	}
	if only, sync := c.last["appendonly"], c.last["appendfsync"]; only.at != "" || sync.at != "" {
		durability := "interval"
		if c.draft.Value("appendonly") == "yes" && c.draft.Value("appendfsync") == "always" {
			durability = "always"
		}
		c.flag(c.last[cmp.Or(sync.name, only.name)], "durability", durability)
	}
	return others
}

// flagged are the parameters that are only set at a start, and that this file turns into flags.
var flagged = []string{"bind", "port", "dir", "databases", "unixsocket", "unixsocketperm"}

// warn notes the lines without effect that the node itself does not get to see. The node logs the
// others, as it does for CONFIG SET.
func (c *redisConf) warn() {
	var inert []string
	for _, name := range slices.Sorted(maps.Keys(c.last)) {
		known, settable := c.draft.Find(name)
		if _, refused := refusals[name]; known == "" || settable || refused || slices.Contains(flagged, name) {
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

// overruled notes that a line, if the file has it, has no effect because a flag is given.
func (c *redisConf) overruled(l redisLine, flag string) {
	if l.at != "" {
		c.note("the line %s has no effect: --%s is given, on the command line or in the environment", l.name, flag)
	}
}
