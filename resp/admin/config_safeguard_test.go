package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/resp/topology"
)

// A safeguard is refused exactly where it would not be kept: by check, at the start, by SIGHUP and by CONFIG SET.
func TestSafeguardsAreKeptOrRefused(t *testing.T) {
	t.Parallel()
	plain := Protections{HasPlainPeers: func() bool { return true }}
	for _, c := range []struct {
		line    string
		node    Protections
		refused bool
	}{
		{"appendfsync ALWAYS", Protections{}, true},
		{"appendfsync always", Protections{SyncsEveryWrite: true}, false},
		{"appendfsync everysec", Protections{}, false},
		{"appendfsync no", Protections{SyncsEveryWrite: true}, false},
		{"TLS-port 7443", Protections{}, true},
		{"tls-port 0", Protections{TLSPort: "7443"}, true},
		{"tls-port 7443", Protections{TLSPort: "7443"}, false},
		{"tls-port 0", Protections{}, false},
		{"tls-replication yes", plain, true},
		{"tls-cluster yes", plain, true},
		{"tls-replication no", plain, false},
		{"tls-replication yes", Protections{HasPlainPeers: func() bool { return false }}, false},
		{"bind-source-addr 10.0.0.1", Protections{}, true},
		{"locale-collate de_DE", Protections{}, true},
		{"locale-collate C", Protections{}, false},
	} {
		name, value, _ := strings.Cut(c.line, " ")
		list := []Parameter{{"timeout", "100"}, {name, value}}
		a, _ := logged(t, Options{Protections: c.node})
		_, atStart := New(Options{Parameters: list, Protections: c.node, Now: time.Now})
		for way, err := range map[string]error{"check": CheckParameters(list, c.node), "start": atStart, "reload": a.Set(list)} {
			if (err != nil) != c.refused {
				t.Errorf("%s, by %s: %v", c.line, way, err)
			}
		}
		want, timeout := "+OK\r\n", "$3\r\n100\r\n"
		if name = strings.ToLower(name); c.refused {
			want, timeout = fmt.Sprintf("-%v\r\n", errConfigSet(name, fault(safeguards[name].remedy))), "$1\r\n0\r\n"
		}
		s := serve(t, topology.PlainView, Options{Protections: c.node})
		s.expect("CONFIG SET timeout 100 "+c.line, want)
		s.expect("CONFIG GET timeout", "*2\r\n$7\r\ntimeout\r\n"+timeout)
	}
}

func TestOnlyTheLastValueOfASafeguardCounts(t *testing.T) {
	t.Parallel()
	if err := CheckParameters([]Parameter{{"appendfsync", "always"}, {"appendfsync", "everysec"}}, Protections{}); err != nil {
		t.Error(err)
	}
}

// harmlessParameters has every parameter that is accepted although the server may not act on it, by the reason why that
// harms nobody. A parameter that protects something belongs in safeguards or in effective instead.
var harmlessParameters = map[string]string{
	"it tunes Redis's memory, encodings or threads": `active-defrag-cycle-max active-defrag-cycle-min active-defrag-ignore-bytes
		active-defrag-max-scan-fields active-defrag-threshold-lower active-defrag-threshold-upper active-expire-effort activedefrag
		activerehashing aof-rewrite-cpulist bgsave-cpulist bio-cpulist disable-thp dynamic-hz
		hll-sparse-max-bytes hz io-threads io-threads-do-reads jemalloc-bg-thread lazyfree-lazy-eviction
		lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del lazyfree-lazy-user-flush list-compress-depth
		list-max-listpack-size max-new-connections-per-cycle max-new-tls-connections-per-cycle maxmemory-eviction-tenacity
		maxmemory-samples server-cpulist stream-node-max-bytes stream-node-max-entries`,
	"every write is in the data directory, which compacts itself, and a stop syncs it": `aof-disable-auto-gc
		aof-rewrite-incremental-fsync aof-timestamp-enabled aof-use-rdb-preamble appendonly auto-aof-rewrite-min-size
		auto-aof-rewrite-percentage no-appendfsync-on-rewrite rdb-del-sync-files rdb-save-incremental-fsync rdbcompression save
		shutdown-on-sigint shutdown-on-sigterm shutdown-timeout`,
	"a node always takes the strictest course": `enable-module-command enable-protected-configs propagation-error-behavior
		rdbchecksum replica-ignore-disk-write-errors sanitize-dump-payload stop-writes-on-bgsave-error tcp-keepalive`,
	"there is no master, and no stale replica: quorums decide, and --hint-limit bounds the backlog": `cluster-allow-pubsubshard-when-down
		cluster-allow-reads-when-down cluster-allow-replica-migration cluster-config-file cluster-link-sendbuf-limit
		cluster-migration-barrier cluster-node-timeout cluster-port cluster-replica-no-failover cluster-replica-validity-factor
		cluster-require-full-coverage masterauth masteruser repl-backlog-size repl-backlog-ttl repl-disable-tcp-nodelay
		repl-diskless-load repl-diskless-sync repl-diskless-sync-delay repl-diskless-sync-max-replicas repl-ping-replica-period
		repl-timeout replica-ignore-maxmemory replica-lazy-flush replica-priority replica-serve-stale-data`,
	"--advertise-host names the node, and a wrong address only fails to connect": `cluster-announce-bus-port cluster-announce-hostname
		cluster-announce-human-nodename cluster-announce-ip cluster-announce-port cluster-announce-tls-port
		cluster-preferred-endpoint-type replica-announce-ip replica-announce-port replica-announced`,
	"the service manager runs the process, and keeps its log": `always-show-logo crash-log-enabled crash-memcheck-enabled daemonize
		ignore-warnings logfile oom-score-adj oom-score-adj-values pidfile proc-title-template set-proc-title supervised
		syslog-enabled syslog-facility syslog-ident tcp-backlog`,
	"Go's server chooses the suite, uses elliptic curves only, and keeps no sessions": `tls-dh-params-file tls-prefer-server-ciphers
		tls-session-cache-size`,
}

// atStartup are the parameters that only the reader of a redis.conf obeys or refuses.
const atStartup = `aclfile aof-load-truncated appenddirname appendfilename bind cluster-enabled databases dbfilename dir
	enable-debug-command port replicaof socket-mark-id unixsocket unixsocketperm`

func TestOnlyHarmlessParametersLackAnEffect(t *testing.T) {
	t.Parallel()
	listed := strings.Fields(atStartup)
	for _, names := range harmlessParameters {
		listed = append(listed, strings.Fields(names)...)
	}
	a, _ := logged(t, Options{Parameters: []Parameter{{"tls-cluster", yes}}, ReloadTLS: func(TLSSettings) error { return nil }})
	for _, p := range parameters() {
		if acts, isListed := a.config.takesEffect(p), slices.Contains(listed, p.name); acts == isListed {
			t.Errorf("%s: is obeyed or refused: %v; is listed as harmless: %v", p.name, acts, isListed)
		}
	}
	for _, name := range listed {
		if a.config.byName[name] == nil {
			t.Errorf("%s is no parameter", name)
		}
	}
}

func TestMaxmemoryIsMaxData(t *testing.T) {
	t.Parallel()
	s := serve(t, topology.PlainView, Options{Cluster: clusterParameters{}})
	for _, c := range [][2]string{{"maxmemory 1mb", "1048576"}, {"max-data 2mb", "2097152"}, {"maxmemory 4mb max-data 3mb", "3145728"}} {
		s.expect("CONFIG SET "+c[0], "+OK\r\n")
		s.expect("CONFIG GET maxmemory max-data", fmt.Sprintf("*4\r\n$9\r\nmaxmemory\r\n$7\r\n%s\r\n$8\r\nmax-data\r\n$7\r\n%[1]s\r\n", c[1]))
	}
}

func TestQueryBufferLimitRefusesLargerCommands(t *testing.T) {
	t.Parallel()
	s := serve(t, topology.PlainView, Options{})
	s.expect("CONFIG SET client-query-buffer-limit 1mb", "+OK\r\n")
	const size = 2 << 20
	s.expect(fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$%d\r\n%s", size, strings.Repeat("x", size)), "-ERR command is larger than the limit of 1048576 bytes\r\n")
	s.expect("PING", "+PONG\r\n")
}

func TestDebugCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	s := serve(t, topology.PlainView, Options{Start: map[string]string{"enable-debug-command": no}})
	s.expect("DEBUG SLEEP 0", "-"+string(errDebugOff)+"\r\n")
}
