package admin

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
)

// logLevels are the values of the parameter loglevel.
var logLevels = map[string]slog.Level{
	"debug": slog.LevelDebug, "verbose": slog.LevelInfo - 1, "notice": slog.LevelInfo, "warning": slog.LevelWarn,
	"nothing": slog.LevelError + 1,
}

// LevelOf returns the level that a value of the parameter loglevel stands for.
func LevelOf(name string) slog.Level { return logLevels[name] }

// LevelName returns the value of the parameter loglevel for a level.
func LevelName(l slog.Level) string {
	switch {
	case l < logLevels["verbose"]:
		return "debug"
	case l < logLevels["notice"]:
		return "verbose"
	case l < logLevels["warning"]:
		return "notice"
	case l < logLevels["nothing"]:
		return "warning"
	}
	return "nothing"
}

// newSettings makes the server's settings from the values of the parameters, each of which has
// been checked already. The mutex is held.
func (c *config) newSettings() (*dispatch.Settings, error) {
	value := c.value
	var err error
	number := func(name string) int64 {
		n, e := strconv.ParseInt(value(name), 10, 64)
		if e != nil && err == nil {
			err = fmt.Errorf("parameter %s: %w", name, e)
		}
		return n
	}
	s := &dispatch.Settings{
		Password: value("requirepass"), Unprotected: value("protected-mode") == no,
		AllChannels: value("acl-pubsub-default") == "allchannels",
		MaxClients:  number("maxclients"), MaxValue: int(min(number("proto-max-bulk-len"), proto.MaxBulk)),
		MaxCommand:    int(min(number("client-query-buffer-limit"), proto.MaxCommand)),
		IdleTimeout:   time.Duration(number("timeout")) * time.Second,
		BusyThreshold: atMost(number("busy-reply-threshold"), time.Millisecond),
		SlowerThan:    atMost(number("slowlog-log-slower-than"), time.Microsecond), SlowLogLength: number("slowlog-max-len"),
		DenialLogLength: number("acllog-max-len"), Events: command.EventsOf(value(EventsName)), TrackedKeys: number("tracking-table-max-keys"),
		LatencyThreshold: atMost(number("latency-monitor-threshold"), time.Millisecond),
		Histograms:       value("latency-tracking") == yes,
		TotalOutputLimit: clientMemory(value("maxmemory-clients"), value(MaxmemoryName)),
	}
	s.Encodings = newEncodingLimits(number)
	s.WritableReplicas = value("replica-read-only") == no
	if number(maxLagName) > 0 { // as in Redis, 0 turns the safeguard off
		s.MinReplicas = int(number(minReplicasName))
	}
	secure := newTLSSettings(value)
	s.CertificateUser = c.servesTLS && secure.CertificateUser
	if value("tls-cluster") == yes {
		s.MigrateTLS = func() (*tls.Config, error) { return c.dialTLS(secure) }
	}
	if err == nil {
		s.SubscriberLimit, err = outputLimit(value("client-output-buffer-limit"), "pubsub")
	}
	if err == nil {
		s.NormalLimit, err = outputLimit(value("client-output-buffer-limit"), "normal")
	}
	return s, err
}

// encodingNames are the parameters of [command.EncodingLimits]. They are the cluster's, because any owner may run a scan.
var encodingNames = []string{
	"hash-max-listpack-entries", "hash-max-listpack-value", "set-max-listpack-entries", "set-max-listpack-value",
	"zset-max-listpack-entries", "zset-max-listpack-value", "set-max-intset-entries",
}

func newEncodingLimits(number func(name string) int64) *command.EncodingLimits {
	limit := func(name string) int { return int(min(number(name), math.MaxInt32)) }
	listpack := func(kind string) command.ListpackLimit {
		return command.ListpackLimit{Entries: limit(kind + "-max-listpack-entries"), Bytes: limit(kind + "-max-listpack-value")}
	}
	return &command.EncodingLimits{
		Hash: listpack("hash"), Set: listpack("set"), SortedSet: listpack("zset"), IntsetEntries: limit("set-max-intset-entries"),
	}
}

// TLSSettings are the values of the parameters whose names begin with tls-.
type TLSSettings struct {
	Server, Client     KeyFiles // for the TLS ports, and for MIGRATE if that has its own
	CAFile, CADir      string
	AuthClients        string // "yes", "no" or "optional"
	CertificateUser    bool   // tls-auth-clients-user is CN
	Protocols, Ciphers string // as OpenSSL takes them; "": the defaults
	Ciphersuites       string // likewise, for TLS 1.3
	SessionCaching     bool
	SessionTimeout     time.Duration // 0: no limit
}

// KeyFiles are the paths of a certificate and its key, and the passphrase of the key.
type KeyFiles struct{ Cert, Key, Passphrase string }

// newTLSSettings is to TLS what newSettings is to the server.
func newTLSSettings(value func(name string) string) TLSSettings {
	seconds, _ := strconv.ParseInt(value("tls-session-cache-timeout"), 10, 64)
	return TLSSettings{
		Server: KeyFiles{value("tls-cert-file"), value("tls-key-file"), value("tls-key-file-pass")},
		Client: KeyFiles{value("tls-client-cert-file"), value("tls-client-key-file"), value("tls-client-key-file-pass")},
		CAFile: value("tls-ca-cert-file"), CADir: value("tls-ca-cert-dir"),
		AuthClients: value("tls-auth-clients"), CertificateUser: value("tls-auth-clients-user") == "CN",
		Protocols: value("tls-protocols"), Ciphers: value("tls-ciphers"), Ciphersuites: value("tls-ciphersuites"),
		SessionCaching: value("tls-session-caching") == yes, SessionTimeout: atMost(seconds, time.Second),
	}
}

// atMost returns n units, or the longest possible Duration if that is less.
func atMost(n int64, unit time.Duration) time.Duration {
	const longest = time.Duration(1<<63 - 1)
	if n > int64(longest/unit) {
		return longest
	}
	return time.Duration(n) * unit
}

// outputLimit returns the limit of a class in client-output-buffer-limit.
func outputLimit(text, class string) (l output.Limit, err error) {
	const each = 4 // class, hard, soft, seconds
	var n [each - 1]int
	for i, number := range strings.Fields(text)[each*bufferClasses[class]+1:][:len(n)] {
		v, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return l, fmt.Errorf("client-output-buffer-limit: %w", err)
		}
		n[i] = int(min(v, math.MaxInt))
	}
	return output.Limit{Hard: n[0], Soft: n[1], SoftFor: time.Duration(n[2]) * time.Second}, nil
}

// clientMemory returns how many bytes maxmemory-clients allows. As in Redis, it may be a share of
// maxmemory, and 0 means that there is no limit.
func clientMemory(text, maxMemory string) int64 {
	share, isShare := strings.CutSuffix(text, "%")
	n, _ := parseMemory(share)
	if isShare {
		all, _ := parseMemory(maxMemory)
		n = all / 100 * n
	}
	if n == 0 {
		return math.MaxInt64
	}
	return int64(min(n, math.MaxInt64))
}
