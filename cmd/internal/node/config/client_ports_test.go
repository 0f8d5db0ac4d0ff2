package config

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestDefaultReplicaPorts(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		Config
		want string
	}{
		{Config{Addr: "h:6379", TLSAddr: "h:6380"}, `"h:18379" [] "h:18380"`},
		{Config{Addr: "h:6379", TLSAddr: "h:6380", AdvertiseHost: "nat"}, `"" [] ""`},
		{Config{Addr: "localhost:6379", SentinelAddr: "0.0.0.0:26379"}, `"localhost:18379" ["[::1]:18379"] ""`},
		{Config{Addr: "h:6379", TLSAddr: "h:6380", TLSSentinelAddr: "h:26380", AdvertiseHost: "nat"}, `"" [] "h:18380"`},
		{Config{Addr: Off, TLSAddr: "h:6380", SentinelAddr: "h:26379"}, `"" [] "h:18380"`},
		{Config{Addr: "h:6379", SentinelAddr: "h:26379", SentinelNoReplicas: true}, `"" [] ""`},
		{Config{Addr: "h:6379", SentinelAddr: "h:26379", ReplicaAddr: Off}, `"off" [] ""`},
		{Config{Addr: "h:14379", SentinelAddr: "h:26379"}, `"h:0" [] ""`},
		{Config{Addr: "h:55000", SentinelAddr: "h:26379"}, `"h:0" [] ""`},
	} {
		c.DataDir = "data"
		full, err := c.Complete()
		if err == nil {
			err = full.validateAddresses()
		}
		if got := fmt.Sprintf("%q %q %q", full.ReplicaAddr, full.ReplicaAlso, full.TLSReplicaAddr); got != c.want || err != nil {
			t.Errorf("case %d: got %s, %v; want %s", i, got, err, c.want)
		}
	}
}

func TestClusterReplicaPorts(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		Config
		want string
	}{
		{Config{Addr: "h:6379", TLSAddr: "h:6380"}, `"h:19379" [] "h:19380"`},
		{Config{Addr: "h:6379", AdvertiseHost: "h", Zone: "a"}, `"h:19379" ["h:20379"] ""`},
		{Config{Addr: "0.0.0.0:6379", AdvertiseHost: "nat"}, `"" [] ""`},
		{Config{Addr: "h:6379", ClusterAddr: "h:9379"}, `"" [] ""`},
		{Config{Addr: "h:6379", PeerAddr: "h:19379"}, `"h:0" [] ""`},
		{Config{Addr: "h:6379", ClusterAddr: Off, ClusterReplicaAddr: "h:1"}, "--cluster-replica-addr h:1 needs --cluster-addr"},
		{Config{Addr: "h:6379", ClusterReplicaAddr: "h:1", ClusterReplicaAlso: []string{"g:1", "h:2", "h:3", "h:0", "g:0"}},
			"--cluster-replica-addr has 5 different ports, at most 4 are allowed"},
	} {
		c.DataDir = "data"
		full, err := c.Complete()
		got := fmt.Sprintf("%q %q %q", full.ClusterReplicaAddr, full.ClusterReplicaAlso, full.TLSClusterReplicaAddr)
		if err := errors.Join(err, full.validateAddresses(), full.validateClusterReplicas()); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("case %d: got %s; want %s", i, got, c.want)
		}
	}
}

// If two nodes fit on a host without replica ports, neither's replica port is a derived port of the other.
func TestReplicaPortSparesOtherNodes(t *testing.T) {
	t.Parallel()
	const localSentinelOffset = 11000
	offsets := []int{0, gossipPortOffset, httpPortOffset, clusterPortOffset, peerPortOffset, localSentinelOffset}
	for _, hit := range offsets[1:] {
		distance := replicaPortOffset - hit
		if !slices.ContainsFunc(offsets, func(o int) bool { return slices.Contains(offsets, o+distance) }) {
			t.Errorf("a node takes a port of the node whose ports are %d higher", distance)
		}
	}
}

func TestSentinelWarning(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cfg  Config
		want bool
	}{
		{Config{AddrMode: ModeBoth}, false},
		{Config{AddrMode: ModeBoth, SentinelAddr: "127.0.0.1:26379"}, true},
		{Config{AddrMode: ModeBoth, TLSSentinelAddr: "127.0.0.1:26380"}, true},
		{Config{AddrMode: ModeStandalone, SentinelAddr: "127.0.0.1:26379"}, false},
	} {
		if got := c.cfg.SentinelWarning(c.cfg.AddrMode); (got != "") != c.want {
			t.Errorf("%+v: %q", c.cfg, got)
		}
	}
}
