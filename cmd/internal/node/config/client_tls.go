package config

import (
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/resp/admin"
)

// ClientCerts are the settings of TLS for clients that have flags. Each is the parameter of Redis
// with the same name, after "tls-"; the other such parameters are in Config.RedisConfig.
type ClientCerts struct {
	CertFile, KeyFile, KeyFilePass string
	CACertFile, CACertDir          string // the authorities of clients' certificates
	AuthClients                    string // "yes", "no" or "optional"
	AuthClientsUser                string // "CN" or "off"
}

func (c ClientCerts) parameters() []admin.Parameter {
	return []admin.Parameter{
		{Name: "tls-cert-file", Value: c.CertFile},
		{Name: "tls-key-file", Value: c.KeyFile},
		{Name: "tls-key-file-pass", Value: c.KeyFilePass},
		{Name: "tls-ca-cert-file", Value: c.CACertFile},
		{Name: "tls-ca-cert-dir", Value: c.CACertDir},
		{Name: "tls-auth-clients", Value: c.AuthClients},
		{Name: "tls-auth-clients-user", Value: c.AuthClientsUser},
	}
}

// ServesTLS reports whether any port speaks TLS to clients, so that the node needs ClientCerts.
func (c Config) ServesTLS() bool {
	return IsOn(c.TLSAddr) || IsOn(c.TLSClusterAddr) || IsOn(c.TLSSentinelAddr)
}

// ClientTLSFiles returns the settings of the ports that speak TLS to clients.
func (c Config) ClientTLSFiles() (certs.ClientFiles, error) {
	if !c.ServesTLS() {
		return certs.ClientFiles{Off: true}, nil
	}
	draft, err := admin.NewDraft()
	if err != nil {
		return certs.ClientFiles{}, err
	}
	for _, p := range append(c.ClientCerts.parameters(), c.RedisConfig...) {
		if name, _ := draft.Find(strings.ToLower(p.Name)); strings.HasPrefix(name, "tls-") {
			if err := draft.Set(name, p.Value); err != nil {
				return certs.ClientFiles{}, fmt.Errorf("%s %s: %w", name, p.Value, err)
			}
		}
	}
	f := certs.ClientFiles{TLSSettings: draft.TLS()}
	if host := c.TLSHost(); !wildcard(host) {
		f.Host = host
	}
	return f, nil
}

func (c Config) validateClientTLS() error {
	f, err := c.ClientTLSFiles()
	if err != nil {
		return err
	}
	return f.Validate()
}
