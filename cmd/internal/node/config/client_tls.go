package config

import "github.com/dynaring/dynaring/resp/admin"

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
