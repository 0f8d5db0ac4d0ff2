package sandbox

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/miekg/dns"

	"github.com/dynaring/dynaring/cmd/internal/dist/image"
	"github.com/dynaring/dynaring/cmd/internal/netlab"
)

// maxAddresses is how many addresses a network can give to containers.
const maxAddresses = 40

// Network connects containers, a DNS server and the test's clients.
type Network struct {
	lab     *netlab.Lab
	gateway *netlab.Host // has the DNS server and the clients
	config  v1.Config    // the image's
	files   string       // the unpacked image

	mu struct {
		sync.Mutex
		unused []*netlab.Host
		names  map[string][]string // addresses by canonical name
	}
}

// NewNetwork returns a network that lasts as long as the test.
func NewNetwork(t testing.TB) *Network {
	t.Helper()
	if missing := netlab.Missing(); missing != "" {
		t.Skip("running the image needs " + missing)
	}
	img, err := loadImage()
	check(t, err)
	config, err := img.ConfigFile()
	check(t, err)
	n := &Network{config: config.Config, files: filepath.Join(t.TempDir(), "image")}
	check(t, image.Unpack(img, n.files))

	n.lab, err = netlab.Open(1 + maxAddresses)
	check(t, err)
	t.Cleanup(func() { check(t, n.lab.Close()) })
	n.gateway, n.mu.unused, n.mu.names = n.lab.Hosts[0], n.lab.Hosts[1:], map[string][]string{}
	server := &dns.Server{Handler: dns.HandlerFunc(n.answerQuery)}
	check(t, n.gateway.Do(func() (err error) {
		server.PacketConn, err = net.ListenPacket("udp", net.JoinHostPort(n.gateway.Addr(), "53"))
		return err
	}))

	// Not the test's context, which ends before the containers are cleaned up.
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.lab.Run(ctx) })
	running.Go(func() { server.ActivateAndServe() }) // fails when its socket is closed
	t.Cleanup(func() {
		cancel()
		server.PacketConn.Close()
		running.Wait()
	})
	return n
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// SetName makes a name resolve to the addresses. With none, the name does not exist.
func (n *Network) SetName(name string, addrs ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.names[dns.CanonicalName(name)] = addrs
}

// resolveName returns the addresses of a name in random order.
func (n *Network) resolveName(name string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	addrs := slices.Clone(n.mu.names[dns.CanonicalName(name)])
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return addrs
}

func (n *Network) answerQuery(w dns.ResponseWriter, query *dns.Msg) {
	question := query.Question[0] // the server refuses a query without exactly one
	reply := new(dns.Msg).SetReply(query)
	reply.Authoritative, reply.RecursionAvailable = true, true
	if addrs := n.resolveName(question.Name); len(addrs) == 0 {
		reply.Rcode = dns.RcodeNameError
	} else if question.Qtype == dns.TypeA {
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		for _, addr := range addrs {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: net.ParseIP(addr)})
		}
	}
	w.WriteMsg(reply) // if it is lost, the client asks again
}

// DialContext connects to a name or an address from a host that is not a container, as a client
// does that comes through a published port.
func (n *Network) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(host) == nil {
		addrs := n.resolveName(host)
		if len(addrs) == 0 {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		host = addrs[0]
	}
	return n.gateway.DialContext(ctx, network, net.JoinHostPort(host, port))
}

// chooseHost returns the host with an address or, if that is empty, one that was never used.
func (n *Network) chooseHost(addr string) (*netlab.Host, error) {
	if addr != "" {
		i := slices.IndexFunc(n.lab.Hosts, func(h *netlab.Host) bool { return h.Addr() == addr })
		if i < 0 {
			return nil, fmt.Errorf("%s is not an address of this network", addr)
		}
		return n.lab.Hosts[i], nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.mu.unused) == 0 {
		return nil, errors.New("the network has no address left")
	}
	host := n.mu.unused[0]
	n.mu.unused = n.mu.unused[1:]
	return host, nil
}
