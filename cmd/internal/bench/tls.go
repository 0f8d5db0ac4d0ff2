package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	tlsPort = 7800
	// minTLSRatio is the share of its rate that a load has to keep over TLS.
	minTLSRatio = 0.75
)

// compareTLS loads the plain ports and the TLS ports of one cluster in turns. It fails if a load
// keeps less than minTLSRatio of its rate.
func compareTLS(ctx context.Context, o options) error {
	cert, key := filepath.Join(o.dir, "node.crt"), filepath.Join(o.dir, "node.key")
	config, err := makeCertificate(ctx, cert, key)
	if err != nil {
		return err
	}
	c := &cluster{options: o, port: tlsPort, tls: true, args: []string{"--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no"}}
	defer c.stop()
	plain, err := c.bootstrapFilled(ctx)
	if err != nil {
		return err
	}
	secure := respServers{addrs: []string{c.tlsAddr(0), c.tlsAddr(1), c.tlsAddr(2)}, clients: o.clients, tls: config}
	nodes := system{name: "dynaring", processes: c.nodes}
	rows := [][]string{{"", "plain", "TLS", "ratio", "server CPU, plain", "server CPU, TLS"}}
	var slow []load
	for _, l := range []load{{"SET", 1}, {"GET", 1}, {"SET", 16}, {"GET", 16}} {
		samples, err := sampleInTurns(ctx, o, l, nodes, [2]loader{plain, secure})
		if err != nil {
			return fmt.Errorf("%v: %w", l, err)
		}
		column := func(format string, of func(plain, secure sample) float64) string {
			return fmt.Sprintf(format, medianOf(samples, of))
		}
		ratio := func(plain, secure sample) float64 { return secure.rate / plain.rate }
		rows = append(rows, []string{
			l.String(),
			column("%.0f/s", func(s, _ sample) float64 { return s.rate }), column("%.0f/s", func(_, s sample) float64 { return s.rate }),
			column("%.2f", ratio),
			column("%.1f µs", func(s, _ sample) float64 { return s.servers }), column("%.1f µs", func(_, s sample) float64 { return s.servers }),
		})
		if medianOf(samples, ratio) < minTLSRatio {
			slow = append(slow, l)
		}
	}
	printTable(os.Stdout, rows, o.markdown)
	if slow != nil {
		return fmt.Errorf("over TLS, these loads keep less than %v of their rate: %q", minTLSRatio, slow)
	}
	return nil
}

// sampleInTurns measures the nodes through two loaders in every round. Round 0 warms the caches and
// is not returned.
func sampleInTurns(ctx context.Context, o options, l load, nodes system, loaders [2]loader) ([][2]sample, error) {
	rounds := make([][2]sample, o.rounds+1)
	for round := range rounds {
		for turn := range loaders {
			i := (round + turn) % len(loaders) // neither always goes first
			nodes.loader = loaders[i]
			one, err := nodes.sample(ctx, l, time.Duration(o.seconds*float64(time.Second)))
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			rounds[round][i] = one
		}
	}
	return rounds[1:], nil
}

// medianOf returns the median over the rounds of a figure.
func medianOf(rounds [][2]sample, figure func(plain, secure sample) float64) float64 {
	var all []float64
	for _, r := range rounds {
		all = append(all, figure(r[0], r[1]))
	}
	return median(all)
}

// makeCertificate writes a self-signed certificate, and returns the configuration of its clients.
func makeCertificate(ctx context.Context, cert, key string) (*tls.Config, error) {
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
