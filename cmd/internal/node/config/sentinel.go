package config

import (
	"fmt"
	"strings"
	"unicode"
)

// DefaultSentinelName is the master's name in the examples of nearly all client libraries.
const DefaultSentinelName = "mymaster"

const (
	// A Sentinel has at most maxSentinelConns connections, and one open file in sentinelShare.
	maxSentinelConns = 4096
	sentinelShare    = 16

	maxSentinelNames = 16
)

// SentinelConns returns how many clients the Sentinel ports may have together, given the process's
// limit of open files (0: none). It is 0 if there is no such port.
func (c Config) SentinelConns(openFiles int) int {
	switch {
	case !IsOn(c.SentinelAddr) && !IsOn(c.TLSSentinelAddr):
		return 0
	case openFiles <= 0:
		return maxSentinelConns
	}
	return min(maxSentinelConns, max(1, openFiles/sentinelShare))
}

// SentinelWarning returns advice if the addresses that the Sentinel names look like a cluster, and otherwise "".
// A Sentinel port does not change the mode, because cluster clients may start at --addr.
func (c Config) SentinelWarning(addrMode string) string {
	if !IsOn(c.SentinelAddr) && !IsOn(c.TLSSentinelAddr) || addrMode == ModeStandalone {
		return ""
	}
	return "the Sentinel names addresses that answer CLUSTER, so clients such as rueidis switch to cluster mode: " +
		"give all nodes --addr-mode standalone, unless cluster clients start at --addr"
}

func (c Config) validateSentinel() error {
	if IsOn(c.TLSSentinelAddr) && !IsOn(c.TLSAddr) {
		return fmt.Errorf("--tls-sentinel-addr %s needs --tls-addr: clients that come by TLS are never sent to a plain port", c.TLSSentinelAddr)
	}
	if IsOn(c.ReplicaAddr) && !IsOn(c.Addr) {
		return fmt.Errorf("--replica-addr %s needs --addr, which it names as its master: for TLS, use --tls-replica-addr", c.ReplicaAddr)
	}
	if IsOn(c.TLSReplicaAddr) && !IsOn(c.TLSAddr) {
		return fmt.Errorf("--tls-replica-addr %s needs --tls-addr, which it names as its master", c.TLSReplicaAddr)
	}
	if len(c.SentinelNames) > maxSentinelNames {
		return fmt.Errorf("--sentinel-name has %d names, at most %d are allowed", len(c.SentinelNames), maxSentinelNames)
	}
	for _, name := range c.SentinelNames {
		// Events separate their words by blanks.
		if len(name) > maxNameLen || strings.ContainsFunc(name, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }) {
			return fmt.Errorf("--sentinel-name %q: use at most %d characters and no spaces, and separate several names by commas", name, maxNameLen)
		}
	}
	return nil
}
