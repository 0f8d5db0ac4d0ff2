package gossip

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/storage/codec"
)

// Meta is what a node says about itself. Addresses are host:port, or empty.
type Meta struct {
	Name        string
	Actor       uint64
	Cluster     uint64 // 0 while it is joining; set by this package
	Addr        string // RESP, plain view
	ClusterAddr string // RESP, cluster view
	PeerAddr    string // internal protocol
	GossipAddr  string // memberlist; set by this package if empty or port 0
	HTTPAddr    string // metrics and console
	Version     string // of the program

	TLSAddr, TLSClusterAddr       string // the two views, over TLS
	SentinelAddr, TLSSentinelAddr string
	ReplicaAddr, TLSReplicaAddr   string

	// The replica ports of the cluster view, at the hosts of ClusterAddr and TLSClusterAddr. They are
	// left out while the node is joining, and if they do not fit.
	ClusterReplicas, TLSClusterReplicas Ports

	// Oldest and Newest are the versions of the protocol between nodes that it
	// speaks.
	Oldest, Newest uint8

	Start uint64 // identifies this start of the node (package fencing)

	// WantedSite is its --site while it is joining; set by this package. It is left out if it does not fit.
	WantedSite string
}

// Ports is a short list of ports, filled up with zeros.
type Ports [4]uint16

// MainAddr returns the address by which a node is known: that of its plain view, over TLS if it has
// no other.
func (m Meta) MainAddr() string { return cmp.Or(m.Addr, m.TLSAddr) }

// MaxMeta is the longest encoding that memberlist carries.
const MaxMeta = 512

// ErrBadMeta: bytes that are not a Meta's encoding.
var ErrBadMeta = errors.New("bad node metadata")

// A Meta's encoding. s is a uvarint length and that many bytes.
//
//	[format 1][actor 8B LE][cluster 8B LE][s name][s version]
//	[u hosts][s host]…  [address]×5  [oldest 1B][newest 1B][start 8B LE]  [address]×4  [address]×2
//	[s wanted site] if cluster is 0, else [port 2B BE]×8 unless all are 0
//	address  [0]                       none
//	         [1][s text]               not host:port
//	         [2+i][port 2B BE]         the i-th host
//
// Bytes after these fields belong to a later format, and are skipped. Nodes of peer version 3 end
// after start, and skip the rest: so the last six addresses add no host to the list. In old data
// directories, and from nodes that are too old to join, the fields from oldest on may be missing.
const metaFormat = 1

const (
	addrNone = iota
	addrText
	addrHost
)

func (m *Meta) addrs() [5]*string {
	return [5]*string{&m.Addr, &m.ClusterAddr, &m.PeerAddr, &m.GossipAddr, &m.HTTPAddr}
}

// optionalAddrs are the addresses that peer version 4 has added.
func (m *Meta) optionalAddrs() [4]*string {
	return [4]*string{&m.TLSAddr, &m.TLSClusterAddr, &m.SentinelAddr, &m.TLSSentinelAddr}
}

// replicaAddrs are the addresses that peer version 6 has added.
func (m *Meta) replicaAddrs() [2]*string { return [2]*string{&m.ReplicaAddr, &m.TLSReplicaAddr} }

// Encode returns the metadata's encoding; an error says that it is too long.
func (m Meta) Encode() ([]byte, error) {
	dst := []byte{metaFormat}
	dst = binary.LittleEndian.AppendUint64(dst, m.Actor)
	dst = binary.LittleEndian.AppendUint64(dst, m.Cluster)
	dst = codec.AppendBytes(dst, m.Name)
	dst = codec.AppendBytes(dst, m.Version)
	var hosts []string
	for _, a := range m.addrs() {
		if host, _, ok := splitAddr(*a); ok && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	dst = append(dst, byte(len(hosts)))
	for _, h := range hosts {
		dst = codec.AppendBytes(dst, h)
	}
	for _, a := range m.addrs() {
		dst = appendAddr(dst, *a, hosts)
	}
	dst = binary.LittleEndian.AppendUint64(append(dst, m.Oldest, m.Newest), m.Start)
	for _, a := range m.optionalAddrs() {
		dst = appendAddr(dst, *a, hosts)
	}
	for _, a := range m.replicaAddrs() {
		dst = appendAddr(dst, *a, hosts)
	}
	if len(dst) > MaxMeta {
		return nil, fmt.Errorf("%w: name and addresses take %d bytes, at most %d can be sent: use shorter host names", ErrBadMeta, len(dst), MaxMeta)
	}
	if with := codec.AppendBytes(dst, m.WantedSite); m.Cluster == 0 && len(with) <= MaxMeta {
		return with, nil
	}
	if ports := [2]Ports{m.ClusterReplicas, m.TLSClusterReplicas}; m.Cluster != 0 && ports != [2]Ports{} && len(dst)+binary.Size(ports) <= MaxMeta {
		return binary.Append(dst, binary.BigEndian, ports)
	}
	return dst, nil
}

// appendAddr appends an address, in the short form if its host is one of hosts.
func appendAddr(dst []byte, addr string, hosts []string) []byte {
	host, port, ok := splitAddr(addr)
	switch i := slices.Index(hosts, host); {
	case addr == "":
		return append(dst, addrNone)
	case !ok || i < 0:
		return codec.AppendBytes(append(dst, addrText), addr)
	default:
		return binary.BigEndian.AppendUint16(append(dst, addrHost+byte(i)), port)
	}
}

// splitAddr takes host:port apart; ok is false unless joining them again gives
// the same text.
func splitAddr(a string) (host string, port uint16, ok bool) {
	host, p, err := net.SplitHostPort(a)
	if err != nil {
		return "", 0, false
	}
	n, err := strconv.ParseUint(p, 10, 16)
	if err != nil || joinAddr(host, uint16(n)) != a {
		return "", 0, false
	}
	return host, uint16(n), true
}

func joinAddr(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// DecodeMeta reads what Encode gave. Its errors wrap [ErrBadMeta].
func DecodeMeta(b []byte) (Meta, error) {
	var m Meta
	if len(b) > MaxMeta {
		return m, fmt.Errorf("%w: %d bytes", ErrBadMeta, len(b))
	}
	d := decoder{codec.Read(b)}
	if format := d.Byte(); format != metaFormat {
		return m, fmt.Errorf("%w: format %d is not known, this program reads %d", ErrBadMeta, format, metaFormat)
	}
	m.Actor, m.Cluster = d.Uint64(), d.Uint64()
	m.Name, m.Version = d.string(), d.string()
	hosts := make([]string, min(int(d.Byte()), len(m.addrs())))
	for i := range hosts {
		hosts[i] = d.string()
	}
	for _, a := range m.addrs() {
		*a = d.addr(hosts)
	}
	m.Oldest, m.Newest = 1, 1
	if len(d.Rest) > 0 {
		m.Oldest, m.Newest = d.Byte(), d.Byte()
	}
	if len(d.Rest) > 0 {
		m.Start = d.Uint64()
	}
	if len(d.Rest) > 0 {
		for _, a := range m.optionalAddrs() {
			*a = d.addr(hosts)
		}
	}
	if len(d.Rest) > 0 {
		for _, a := range m.replicaAddrs() {
			*a = d.addr(hosts)
		}
	}
	if len(d.Rest) > 0 && m.Cluster == 0 {
		m.WantedSite = d.string()
	}
	var ports [2]Ports
	if _, err := binary.Decode(d.Rest, binary.BigEndian, &ports); err == nil && m.Cluster != 0 {
		m.ClusterReplicas, m.TLSClusterReplicas = ports[0], ports[1]
	}
	if d.Bad {
		return Meta{}, fmt.Errorf("%w: damaged", ErrBadMeta)
	}
	return m, nil
}

// decoder reads the messages of this package.
type decoder struct{ codec.Reader }

func (d *decoder) string() string { return string(d.Bytes()) }

// addr reads what appendAddr wrote.
func (d *decoder) addr(hosts []string) string {
	switch kind := d.Byte(); kind {
	case addrNone:
		return ""
	case addrText:
		return d.string()
	default:
		i, port := int(kind-addrHost), d.Take(2)
		if d.Check(i < len(hosts)); d.Bad {
			return ""
		}
		return joinAddr(hosts[i], binary.BigEndian.Uint16(port))
	}
}
