package config

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"
)

// lookupTimeout bounds all DNS lookups at startup together.
const lookupTimeout = 2 * time.Second

// lookup resolves a host name; it returns nothing on failure.
type lookup func(host string) []net.IP

// systemLookup returns a lookup that uses the system's resolver until ctx ends.
func systemLookup(ctx context.Context) lookup {
	return func(host string) []net.IP {
		if ip := net.ParseIP(host); ip != nil {
			return []net.IP{ip}
		}
		ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
		return ips
	}
}

// reachable returns an error if the advertised host is a loopback address while --join names
// other machines, which could then never connect. Debian maps the host's own name to such an
// address, 127.0.1.1. own returns the addresses of this machine.
func (c Config) reachable(find lookup, own func() []net.IP) error {
	ips := find(c.AdvertiseHost)
	if len(ips) == 0 || slices.ContainsFunc(ips, func(ip net.IP) bool { return !ip.IsLoopback() }) {
		return nil
	}
	for _, seed := range c.Join {
		host, _, _ := net.SplitHostPort(seed)
		for _, ip := range find(host) {
			if ip.IsLoopback() || slices.ContainsFunc(own(), ip.Equal) {
				continue
			}
			what := fmt.Sprintf("the other nodes would look for this one at %s", c.AdvertiseHost)
			if net.ParseIP(c.AdvertiseHost) == nil {
				what += fmt.Sprintf(", which resolves to %s here (see /etc/hosts)", ips[0])
			}
			return fmt.Errorf("%s: only this machine itself can reach that, and %s of --join is on another one. Set --addr to an address that this machine has in the network%s", what, host, exampleAddress(own()))
		}
	}
	return nil
}

// exampleAddress suggests one of the addresses for an error message.
func exampleAddress(own []net.IP) string {
	i := slices.IndexFunc(own, func(ip net.IP) bool { return ip.IsGlobalUnicast() && ip.To4() != nil })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf(", such as %s", own[i])
}

// ownAddresses returns the addresses of this machine.
func ownAddresses() (ips []net.IP) {
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			ips = append(ips, n.IP)
		}
	}
	return ips
}

// CheckReachable returns an error if other nodes cannot reach this one. If only clients are
// affected it logs a warning, as they may all be on this machine.
func (c Config) CheckReachable(log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	find := systemLookup(ctx)
	if err := c.reachable(find, ownAddresses); err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(c.MainAddr())
	if ips := find(host); net.ParseIP(host) == nil && host != "localhost" && len(ips) > 0 && ips[0].IsLoopback() {
		log.Warn(fmt.Sprintf("%s resolves to the loopback address %s, so clients on other machines cannot connect: to allow them, set --addr to an address that this machine has in the network%s",
			host, ips[0], AddressHint()))
	}
	return nil
}

// AddressHint returns ", such as IP" with one of this machine's addresses, for error messages;
// "" if it has none in the network.
func AddressHint() string { return exampleAddress(ownAddresses()) }
