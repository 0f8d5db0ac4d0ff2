package config

import (
	"net"
	"strings"
	"testing"
)

// A node that other machines could not reach does not start, and the error suggests an address.
// Names that do not resolve prove nothing.
func TestReachable(t *testing.T) {
	hosts := map[string]string{
		"box-1": "127.0.1.1", "box-2": "10.0.0.2", "alias": "127.0.0.1", "good": "10.0.0.1", "localhost": "127.0.0.1",
	}
	find := func(host string) []net.IP {
		if ip := net.ParseIP(host); ip != nil {
			return []net.IP{ip}
		}
		if ip := net.ParseIP(hosts[host]); ip != nil {
			return []net.IP{ip}
		}
		return nil
	}
	own := func() []net.IP {
		return []net.IP{net.ParseIP("127.0.0.1"), net.ParseIP("::1"), net.ParseIP("10.0.0.1")}
	}
	for _, c := range []struct {
		addr, advertise, join string
		fine                  bool
	}{
		{"box-1:6379", "", "box-1:7379,box-2:7379", false},
		{"127.0.0.1:6379", "", "10.0.0.2:7379", false},
		{"localhost:6379", "", "box-2:7379", false},
		{"0.0.0.0:6379", "box-1", "box-2:7379", false},
		{"good:6379", "", "good:7379,box-2:7379", true},
		{"0.0.0.0:6379", "10.0.0.1", "box-2:7379", true},
		{"127.0.0.1:6379", "203.0.113.1", "box-2:7379", true}, // a forwarded port
		{"127.0.0.1:6379", "", "127.0.0.1:7379,127.0.0.2:7379", true},
		{"127.0.0.1:6379", "", "10.0.0.1:7379", true}, // on this machine, too
		{"alias:6379", "", "alias:7379,box-1:7379", true},
		{"box-1:6379", "", "box-1:7379,not-yet-there:7379", true},
		{"unknown:6379", "", "box-2:7379", true},
		{"box-1:6379", "", "", true},
	} {
		cfg, err := with(func(n *Config) { n.Addr, n.AdvertiseHost, n.Join = c.addr, c.advertise, strings.Split(c.join, ",") }).Complete()
		if err != nil {
			t.Fatal(err)
		}
		err = cfg.reachable(find, own)
		if (err == nil) != c.fine || err != nil && !strings.Contains(err.Error(), "Set --addr to an address that this machine has in the network, such as 10.0.0.1") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
