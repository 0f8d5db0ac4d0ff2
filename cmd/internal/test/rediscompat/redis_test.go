package rediscompat

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/cmd/internal/node"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/nodetest"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/fidelity"
)

// This file compares a whole node with a real redis-server: the replies to all commands, and
// what the node says about its commands, its parameters and itself.

// startRedis starts a redis-server for the test.
func startRedis(t *testing.T) fidelity.Dial { return startRedisFor(t, fidelity.Needs{}) }

func startRedisFor(t *testing.T, needs fidelity.Needs) fidelity.Dial {
	return fidelity.DialUnix(fidelity.Start(t, needs.Server.Program(), needs))
}

// launcher opens nodes on disks in memory. With a log they recover from a panic; without, it ends the test.
func launcher(log *slog.Logger) nodetest.Launcher[*node.Node] {
	return func(ctx context.Context, cfg config.Config) (*node.Node, error) {
		return node.New(ctx, cfg, node.Deps{FS: vfs.NewMem(), CrashOnPanic: log == nil}, log)
	}
}

// runServing runs a node with the default settings until the test ends, and returns it when it serves clients.
func runServing(t *testing.T) (*node.Node, fidelity.Dial) {
	return launcher(nil).Serve(t, nodetest.Config())
}

func runServingFor(t *testing.T, needs fidelity.Needs) fidelity.Dial {
	cfg := nodetest.Config()
	cfg.RequirePass = needs.Password
	n, plain := launcher(nil).Serve(t, cfg)
	if needs.Cluster {
		return nodetest.DialTo(n.Ports().Cluster[0])
	}
	return plain
}

// TestLikeRedis sends the scripts of resp/testdata/redis to a real redis-server and to a node,
// in both protocols. cmd/internal/test/blackbox does the same with a cluster.
func TestLikeRedis(t *testing.T) {
	t.Parallel()
	scripts, err := fidelity.Load(scriptsOf)
	if err != nil {
		t.Fatal(err)
	}
	byNeeds := map[fidelity.Needs][]fidelity.Script{}
	for _, s := range scripts {
		byNeeds[s.Needs] = append(byNeeds[s.Needs], s)
	}
	for needs, scripts := range byNeeds {
		t.Run(needs.Server.String(), func(t *testing.T) {
			real := startRedisFor(t, needs)
			ours := runServingFor(t, needs)
			for i := range scripts {
				t.Run(scripts[i].String(), func(t *testing.T) { compareScript(t, real, ours, &scripts[i]) })
			}
		})
	}
}

func compareScript(t *testing.T, real, ours fidelity.Dial, s *fidelity.Script) {
	for _, proto := range []int{2, 3} {
		diffs, err := fidelity.Compare(real, ours, s, proto)
		if err != nil {
			t.Errorf("%s: %v", s, err)
		}
		for _, d := range diffs {
			t.Error(d)
		}
	}
}

// scriptOf returns a script of commands without quotes.
func scriptOf(lines ...string) *fidelity.Script {
	s := &fidelity.Script{File: "test"}
	for i, l := range lines {
		step := stepOf(strings.Fields(l)...)
		step.Line, step.Text = i+1, l
		s.Steps = append(s.Steps, step)
	}
	return s
}

// ask returns the reply to a command.
func ask(t *testing.T, dial fidelity.Dial, line string) command.Reply {
	t.Helper()
	replies, err := fidelity.Talk(dial, scriptOf(line), 2)
	if err != nil {
		t.Fatal(err)
	}
	r, _, err := command.Decode(replies[0])
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// laterInScripts are the commands that Redis 7.0 refuses in scripts, and 7.4 runs.
const laterInScripts = "blmove blpop brpop brpoplpush bzpopmax bzpopmin wait"

// TestTableLikeRedis compares what COMMAND INFO and COMMAND DOCS answer about every command
// that Redis has too, byte for byte except for the prose, which is our own, and for newer
// options: see TestNewerRowsLikeRedis.
func TestTableLikeRedis(t *testing.T) {
	n, ours := runServing(t)
	real := startRedis(t)
	table := readCommandTable(t, real)
	var lines []string
	newer := map[string][]string{}                 // the keywords that Redis lacks, by line
	containers := map[string]bool{"command": true} // in Redis, others may have more subcommands
	for _, c := range n.RESP().Commands() {
		containers[c.Container] = true
	}
	for _, c := range n.RESP().Commands() {
		if c.Since == spec.Own || c.Since >= "7.2" || containers[c.Name] {
			continue
		}
		info, docs := "COMMAND INFO "+c.Name, "COMMAND DOCS "+c.Name
		lines, newer[docs] = append(lines, docs), table.missingTokens(c.Info)
		if newer[docs] == nil || table[c.Name].arity == c.Arity {
			lines = append(lines, info)
		}
	}
	for _, proto := range []int{2, 3} {
		var facts [2][]string
		for i, dial := range []fidelity.Dial{real, ours} {
			replies, err := fidelity.Talk(dial, scriptOf(lines...), proto)
			if err != nil || len(replies) < len(lines) {
				t.Fatalf("%d replies to %d commands: %v", len(replies), len(lines), err)
			}
			for j, reply := range replies[:len(lines)] { // without that to QUIT
				fact := withoutProse(t, reply, newer[lines[j]])
				if i == 0 && among(laterInScripts, strings.TrimPrefix(lines[j], "COMMAND INFO ")) {
					fact = strings.Replace(fact, "+noscript\r\n", "", 1)
				}
				facts[i] = append(facts[i], fact)
			}
		}
		for i, line := range lines {
			if facts[0][i] != facts[1][i] {
				t.Errorf("%s (RESP%d)\n redis: %q\n ours:  %q", line, proto, facts[0][i], facts[1][i])
			}
		}
	}
}

// withoutProse returns a reply to COMMAND INFO or COMMAND DOCS without the map entries that hold
// prose, and without the arguments that have only newer keywords. Aggregates keep their type, and
// have brackets in place of their length.
func withoutProse(t *testing.T, reply []byte, newer []string) string {
	if !strings.ContainsRune("*%~", rune(reply[0])) {
		return string(reply)
	}
	_, rest, _ := bytes.Cut(reply, []byte("\r\n"))
	out, skip := string(reply[:1])+"[", false
	for len(rest) > 0 {
		part, n, err := command.Decode(rest)
		if err != nil {
			t.Fatal(err)
		}
		isProse := among("summary complexity history replaced_by notes", string(part.Bytes()))
		tokens := tokensOf(part)
		isNewer := fieldOf(part, "type").Bytes() != nil && len(tokens) > 0 &&
			!slices.ContainsFunc(tokens, func(token string) bool { return !slices.Contains(newer, token) })
		if !isProse && !skip && !isNewer {
			out += withoutProse(t, rest[:n], newer)
		}
		rest, skip = rest[n:], isProse
	}
	return out + "]"
}

// TestCategoriesLikeRedis: ACL CAT shows each command in the same categories as Redis.
func TestCategoriesLikeRedis(t *testing.T) {
	n, ours := runServing(t)
	shared := map[string]bool{}
	for _, c := range n.RESP().Commands() {
		shared[c.Name] = c.Since != spec.Own && c.Since < "7.2"
	}
	names := func(dial fidelity.Dial, line string) (out []string) {
		r := ask(t, dial, line)
		for _, x := range r.List() {
			out = append(out, string(x.Bytes()))
		}
		return out
	}
	real := startRedis(t)
	for _, c := range names(real, "ACL CAT") {
		var found [2][]string
		for i, dial := range []fidelity.Dial{real, ours} {
			found[i] = slices.DeleteFunc(names(dial, "ACL CAT "+c), func(name string) bool { return !shared[name] })
			slices.Sort(found[i])
		}
		if !slices.Equal(found[0], found[1]) {
			t.Errorf("%s:\nredis: %s\nours:  %s", c, found[0], found[1])
		}
	}
}

// newerParameters are the parameters that only later releases of Redis or Valkey have.
const newerParameters = `set-max-listpack-entries set-max-listpack-value tls-auth-clients-user locale-collate
hide-user-data-from-log cluster-announce-human-nodename max-new-connections-per-cycle max-new-tls-connections-per-cycle
server-cpulist bio-cpulist aof-rewrite-cpulist bgsave-cpulist`

// ownParameters are the parameters that no Redis has.
const ownParameters = "max-data evict-databases announce-redis-version strict-prefixes"

// TestParametersLikeRedis: CONFIG has exactly the parameters of Redis, with its defaults. Only
// parameters that the start sets, or that describe this server, have other values.
func TestParametersLikeRedis(t *testing.T) {
	differ := map[string]bool{
		"port": true, "dir": true, "unixsocket": true, "proto-max-bulk-len": true, "bind": true,
		"cluster-port": true, "maxmemory-clients": true, "appendonly": true, "appendfsync": true,
	}
	all := func(dial fidelity.Dial) map[string]string {
		m, r := map[string]string{}, ask(t, dial, "CONFIG GET *")
		for pair := range slices.Chunk(r.List(), 2) {
			m[string(pair[0].Bytes())] = string(pair[1].Bytes())
		}
		return m
	}
	_, dial := runServing(t)
	real, ours := all(startRedis(t)), all(dial)
	for name, value := range real {
		if got, ok := ours[name]; !ok || got != value && !differ[name] {
			t.Errorf("%s is %q (%v), in Redis %q", name, got, ok, value)
		}
	}
	for name := range ours {
		if _, ok := real[name]; !ok && !among(newerParameters, name) && !among(ownParameters, name) {
			t.Errorf("Redis has no %s", name)
		}
	}
}

// TestInfoLikeRedis: INFO has all of Redis's sections and fields, in Redis's order.
func TestInfoLikeRedis(t *testing.T) {
	_, ours := runServing(t)
	real := startRedis(t)
	for _, args := range []string{"", "default", "all", "everything", "memory server", "stats persistence nope", "CPU"} {
		got, want := infoFields(t, ours, args), infoFields(t, real, args)
		at := 0
		for _, name := range want {
			if strings.HasPrefix(name, "cmdstat_") || strings.HasPrefix(name, "latency_") {
				continue
			}
			next := slices.Index(got[at:], name)
			if next < 0 {
				t.Errorf("INFO %s: %s is missing, or out of order", args, name)
				continue
			}
			at += next
		}
		for _, name := range got {
			if strings.HasPrefix(name, "# ") && name != "# Dynaring" && !slices.Contains(want, name) {
				t.Errorf("INFO %s: %s is too much", args, name)
			}
		}
	}
}

// In a new cluster, no question shows a cluster at --addr, while --cluster-addr stays one.
func TestStandaloneLikeRedis(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Name = "n1"
	n, ours := launcher(nil).Serve(t, cfg)
	compareScript(t, startRedis(t), ours, scriptOf(
		"INFO cluster", "CONFIG GET cluster-enabled", "CLUSTER INFO", "CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES",
		"CLUSTER MYID", "CLUSTER KEYSLOT k", "CLUSTER HELP", "CLUSTER FORGET x", "CLUSTER NOPE", "READONLY", "READWRITE", "ASKING",
		"EVAL return(redis.pcall('cluster','keyslot','k').err~=nil) 0", "MULTI", "CLUSTER INFO", "EXEC",
	))
	compareScript(t, startRedisFor(t, fidelity.Needs{Cluster: true}), nodetest.DialTo(n.Ports().Cluster[0]), scriptOf(
		"INFO cluster", "CONFIG GET cluster-enabled", "CLUSTER KEYSLOT k", "READONLY",
	))
}

// INFO and CONFIG say how durable writes are, whatever a client has asked for.
func TestDurabilityIsReported(t *testing.T) {
	t.Parallel()
	for durability, want := range map[string]string{"always": "always", "one": "everysec", "interval": "everysec"} {
		cfg := config.Default()
		cfg.Name, cfg.Durability = "n1", durability
		_, dial := launcher(nil).Serve(t, cfg)
		ask(t, dial, "CONFIG SET appendonly no appendfsync no")
		values, info := ask(t, dial, "CONFIG GET appendonly appendfsync"), ask(t, dial, "INFO persistence")
		got := values.List()
		if only, sync := string(got[1].Bytes()), string(got[3].Bytes()); only != "yes" || sync != want {
			t.Errorf("with --durability %s, appendonly is %s and appendfsync %s, want yes and %s", durability, only, sync, want)
		}
		if !strings.Contains(string(info.Bytes()), "aof_enabled:1\r\n") {
			t.Errorf("with --durability %s, INFO says that writes are not logged:\n%s", durability, info.Bytes())
		}
	}
}

// INFO counts a key once, however many clients watch it or wait for it.
func TestInfoCountsClients(t *testing.T) {
	t.Parallel()
	_, dial := runServing(t)
	for _, commands := range []string{
		"WATCH a b a", "WATCH b c", "WATCH d\r\nUNWATCH", "SUBSCRIBE news", "BLPOP x y 0", "BLPOP y 0",
		"XGROUP CREATE s g $ MKSTREAM\r\nXREADGROUP GROUP g c BLOCK 0 STREAMS s >",
	} {
		conn, err := dial()
		if err == nil {
			defer conn.Close()
			_, err = fmt.Fprint(conn, commands, "\r\n")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	const want = "pubsub_clients:1 watching_clients:2 clients_in_timeout_table:0 total_watched_keys:3 " +
		"total_blocking_keys:3 total_blocking_keys_on_nokey:1"
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		conn, err := dial() // not ask, whose FLUSHALL would unblock the stream's reader
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(conn, "INFO clients\r\nQUIT\r\n")
		info, _ := io.ReadAll(conn) // after an error, the next round asks again
		conn.Close()
		if got := strings.Join(strings.Fields(string(info)), " "); strings.Contains(got, want) {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("%s\nwant %s", got, want)
		}
	}
}

// infoFields returns the names of an INFO's fields, and of its sections as "# Server".
func infoFields(t *testing.T, dial fidelity.Dial, args string) (names []string) {
	out := ask(t, dial, "INFO "+args)
	for l := range strings.Lines(string(out.Bytes())) {
		l = strings.TrimSpace(l)
		name, _, field := strings.Cut(l, ":")
		if field || strings.HasPrefix(l, "# ") {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		t.Fatal(fmt.Sprintf("INFO %s", args), string(out.Bytes()))
	}
	return names
}
