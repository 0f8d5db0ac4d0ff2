package config

import (
	"net"
	"strings"

	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/storage"
)

// Protections returns which of Redis's safeguards a node with these complete settings keeps.
func (c Config) Protections() admin.Protections {
	_, tlsPort, _ := net.SplitHostPort(c.TLSAddr) // "" if there is none
	return admin.Protections{
		SyncsEveryWrite: c.Durability == storage.Always.String(), TLSPort: tlsPort,
		HasPlainPeers: func() bool { return c.ExpectsPeers() && (c.TLSCert == "" || c.PeerTLSTransition) },
	}
}

// ExpectsPeers reports whether the node looks for other nodes, or can be reached by those on other machines.
func (c Config) ExpectsPeers() bool { return len(c.Join) > 0 || !loopback(c.PeerAddr) }

// HasOnlyMaxmemory reports whether the node has a bound on its data from maxmemory, and no max-data.
func (c Config) HasOnlyMaxmemory() bool { return c.GivenValue(admin.MaxmemoryName) != "0" }

// MaxmemoryLine returns the last maxmemory as it was given, even if a max-data overrides it; "": none.
func (c Config) MaxmemoryLine() (value string) {
	for _, p := range c.givenLines() {
		if isNamed(admin.MaxmemoryName)(p) {
			value = p.Value
		}
	}
	return value
}

// GivenValue returns the value that [Config.GivenParameters] leave a parameter with, as CONFIG GET shows it.
func (c Config) GivenValue(name string) string {
	draft, err := admin.NewDraft()
	if err != nil {
		return ""
	}
	for _, p := range c.GivenParameters() {
		if isNamed(name)(p) {
			_ = draft.Set(name, p.Value) // Validate reports it
		}
	}
	return draft.Value(name)
}

func isNamed(name string) func(admin.Parameter) bool {
	return func(p admin.Parameter) bool { return strings.EqualFold(p.Name, name) }
}
