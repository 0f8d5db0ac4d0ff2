package admin

import (
	"slices"
	"strings"
)

// Protections say what the node was started to do, so that CONFIG can refuse a safeguard that it cannot keep.
type Protections struct {
	// SyncsEveryWrite says that the store does what "appendfsync always" asks for.
	SyncsEveryWrite bool
	// TLSPort is the port for clients with TLS; "": none.
	TLSPort string
	// HasPlainPeers reports whether the node may talk to other nodes without TLS; nil: it does not.
	HasPlainPeers func() bool
}

// safeguard is a parameter that protects something in Redis, and that the server cannot always obey.
type safeguard struct {
	isMet  func(p Protections, value string) bool
	remedy string
}

// safeguards are refused, at the start and in CONFIG SET, unless the server does what they ask for.
var safeguards = map[string]safeguard{
	"appendfsync": {
		func(p Protections, value string) bool { return value != "always" || p.SyncsEveryWrite },
		"this node does not fsync every write: restart it with --durability always",
	},
	"tls-port": {
		func(p Protections, value string) bool { return value == p.TLSPort || value == "0" && p.TLSPort == "" },
		"that port is not encrypted or opened while the node runs: start it with --tls-addr, or with tls-port in its redis.conf",
	},
	"tls-replication": peerEncryption,
	"tls-cluster":     peerEncryption,
	"bind-source-addr": {
		func(_ Protections, value string) bool { return value == "" },
		"the routing table chooses the source address of outgoing connections: set it there, as by ip route … src, and leave this empty",
	},
	"locale-collate": {
		func(_ Protections, value string) bool {
			return slices.Contains([]string{"", "c", "posix", "c.utf-8", "c.utf8"}, strings.ToLower(value))
		},
		"SORT ALPHA and Lua compare strings by their bytes: use the locale C",
	},
}

var peerEncryption = safeguard{
	func(p Protections, value string) bool {
		return value == no || p.HasPlainPeers == nil || !p.HasPlainPeers()
	},
	"traffic between the nodes would be plain text: give each node --tls-cert, --tls-key and --tls-ca, and no --peer-tls-transition (docs/operate/tls.md)",
}

// findUnmet returns the first of some parameters whose last value is a safeguard that the server
// would not keep, and what to do about it; nil if there is none. It leaves invalid values to config.set.
func (c *config) findUnmet(list []Parameter) (Parameter, error) {
	for i, given := range list {
		name := strings.ToLower(given.Name)
		s, isSafeguard := safeguards[name]
		if !isSafeguard || slices.ContainsFunc(list[i+1:], func(later Parameter) bool { return strings.EqualFold(later.Name, name) }) {
			continue
		}
		if value, err := c.byName[name].parse("", given.Value); err == nil && !s.isMet(c.protections, value) {
			return given, fault(s.remedy)
		}
	}
	return Parameter{}, nil
}

// checkSafeguards is findUnmet for the node's own settings.
func (c *config) checkSafeguards(list []Parameter) error {
	if p, err := c.findUnmet(list); err != nil {
		return errParameter(p, err)
	}
	return nil
}
