package system

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
)

// Interface is a way in which clients reach a system. Those from TLSPort on need Options.TLS.
type Interface int

const (
	PlainPort       Interface = iota // of the first node, or with Options.Spread of all
	AllNodes                         // the plain ports of all nodes that take writes
	ClusterPorts                     // each command goes to the master of its slot
	TLSPort                          // of the first node
	SentinelPort                     // the first Sentinel itself
	SentinelMaster                   // the master that it names
	SentinelReplica                  // a replica that it names
)

// ErrNoInterface says that a system cannot be reached in some way.
var ErrNoInterface = errors.New("the system has no such interface")

// Reach returns the servers that the clients of an interface use.
func (s *System) Reach(ctx context.Context, via Interface) (load.Servers, error) {
	plain := s.Loader.(load.Servers)
	plain.Nodes = s.Nodes
	return s.reach(ctx, plain, via)
}

func (c *Cluster) reach(ctx context.Context, s load.Servers, via Interface) (_ load.Servers, err error) {
	switch via {
	case AllNodes:
		s.Addrs = c.Addrs()
	case ClusterPorts:
		s.Addrs, s.Cluster = c.addrsAt(clusterPort), true
	case TLSPort:
		s.Addrs, s.TLS = c.addrsAt(tlsPort)[:1], c.TLS
	case SentinelPort:
		s.Addrs = c.addrsAt(sentinelPort)[:1]
	case SentinelMaster, SentinelReplica:
		s.Addrs = make([]string, 1)
		s.Addrs[0], err = askSentinel(ctx, c.addrAt(0, sentinelPort), via)
	}
	return s, err
}

// askSentinel returns the address of the master, or of a replica.
func askSentinel(ctx context.Context, addr string, via Interface) (string, error) {
	const name = "mymaster"
	c := redis.NewSentinelClient(&redis.Options{Addr: addr, Dialer: load.Dial, Protocol: 2})
	defer c.Close()
	if via == SentinelMaster {
		master, err := c.Master(ctx, name).Result()
		return net.JoinHostPort(master["ip"], master["port"]), err
	}
	replicas, err := c.Replicas(ctx, name).Result()
	if len(replicas) == 0 {
		return "", cmp.Or[error](err, load.Refusal("the Sentinel names no replica"))
	}
	return net.JoinHostPort(replicas[0]["ip"], replicas[0]["port"]), nil
}

// reachMaster is Reach for a master and its replicas. Clients of a cluster of one shard, and of a Sentinel, would
// send everything to the master, as plain clients do.
func reachMaster(o measure.Options, s load.Servers, via Interface, hasTLS bool) (load.Servers, error) {
	switch {
	case via == SentinelPort, via == TLSPort && !hasTLS:
		return s, ErrNoInterface
	case via == TLSPort:
		s.Addrs, s.TLS = []string{fmt.Sprintf("%s:%d", ipOf(o, 0), o.Port+tlsPort)}, o.TLS
	case via == SentinelReplica:
		s.Addrs = []string{fmt.Sprintf("%s:%d", ipOf(o, 1), o.Port+1)}
	}
	return s, nil
}

// speaksTLS reports whether Redis or Kvrocks was built with OpenSSL. By default they are not.
func speaksTLS(program string) bool {
	code, _ := os.ReadFile(program)
	return bytes.Contains(code, []byte("SSL_CTX_new"))
}

func certificateFiles(o measure.Options) (cert, key string) {
	return filepath.Join(o.Dir, "node.crt"), filepath.Join(o.Dir, "node.key")
}

// certificateFlags are the same for dynaring, Redis and Kvrocks.
func certificateFlags(o measure.Options) []string {
	cert, key := certificateFiles(o)
	return []string{"--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no"}
}

// MakeCertificate writes a self-signed certificate for servers on loopback, and returns the value for Options.TLS.
func MakeCertificate(ctx context.Context, o measure.Options) (*tls.Config, error) {
	cert, key := certificateFiles(o)
	out, err := exec.CommandContext(ctx, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-keyout", key, "-out", cert, "-subj", "/CN=bench", "-addext", "subjectAltName=IP:127.0.0.1").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("openssl: %w: %s", err, out)
	}
	text, err := os.ReadFile(cert)
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	config.RootCAs.AppendCertsFromPEM(text)
	return config, err
}
