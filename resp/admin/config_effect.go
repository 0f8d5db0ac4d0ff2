package admin

import (
	"log/slog"
	"slices"
	"strings"
)

// Every parameter is of one of three classes, so that no safeguard is accepted and then ignored:
//
//   - effective: the server acts on it.
//   - a safeguard that the server may be unable to keep: it is then refused (config_safeguard.go).
//   - harmless: its absence harms nobody, and the log mentions it. A test lists these, with the reasons.

// effective are the parameters that CONFIG SET can set and that the server acts on.
var effective = append([]string{
	"acl-pubsub-default", "acllog-max-len", "busy-reply-threshold", "client-output-buffer-limit", "client-query-buffer-limit",
	HideUserDataName, "latency-monitor-threshold", "latency-tracking",
	"latency-tracking-info-percentiles", "loglevel", "maxclients", "maxmemory-clients", "protected-mode",
	"proto-max-bulk-len", "replica-read-only", "requirepass", "slowlog-log-slower-than", "slowlog-max-len", "timeout", "tracking-table-max-keys",
}, ClusterParameterNames...)

// Parameters of TLS that are effective while a port speaks TLS, and while tls-cluster is yes.
var (
	sharedTLSFiles = []string{"tls-ca-cert-file", "tls-ca-cert-dir", "tls-cert-file", "tls-key-file", "tls-key-file-pass"}
	ofTLSPorts     = slices.Concat(sharedTLSFiles, []string{
		"tls-auth-clients", "tls-auth-clients-user", "tls-protocols", "tls-ciphers", "tls-ciphersuites", "tls-session-caching", "tls-session-cache-timeout",
	})
	ofMigrate = slices.Concat(sharedTLSFiles, []string{"tls-client-cert-file", "tls-client-key-file", "tls-client-key-file-pass"})
)

func isOfTLSPorts(p *parameter) bool { return slices.Contains(ofTLSPorts, p.name) }

// takesEffect reports whether the server does what p asks for now.
func (c *config) takesEffect(p *parameter) bool {
	_, isKept := safeguards[p.name] // or it would have been refused
	return isKept || slices.Contains(effective, p.name) ||
		c.servesTLS && isOfTLSPorts(p) ||
		c.named("tls-cluster") == yes && slices.Contains(ofMigrate, p.name)
}

// logHarmless logs which of the parameters, which have just been set, have no effect. It logs no
// values: some are passwords.
func (c *config) logHarmless(log *slog.Logger, params []*parameter) {
	var names []string
	for _, p := range params {
		if !c.takesEffect(p) {
			names = append(names, p.name)
		}
	}
	if len(names) > 0 {
		log.Info("these parameters are kept for CONFIG GET, and have no effect here", "parameters", strings.Join(names, ","))
	}
}
