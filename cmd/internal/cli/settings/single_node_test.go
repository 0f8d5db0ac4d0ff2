package settings

import (
	"strings"
	"testing"
)

func TestSingleNodeExposesOnlyItsClientPorts(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"0.0.0.0:7001", ":7001", "[::]:7001"} {
		s, err := parseServe(t, "", "--addr", addr)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Node.Validate(); err != nil {
			t.Errorf("--addr %s: %v", addr, err)
		}
		got := strings.Join([]string{s.Node.GossipAddr, s.Node.HTTPAddr, s.Node.PeerAddr}, " ")
		if want := "127.0.0.1:8001 127.0.0.1:9001 127.0.0.1:17001"; got != want {
			t.Errorf("--addr %s: the other ports are %s, want %s", addr, got, want)
		}
	}
}

func TestNodeWithAFlagOfAClusterIsNotSingle(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{
		"--join=n2:7379":        "set the same --cluster-secret",
		"--advertise-host=n1":   "set the same --cluster-secret",
		"--peer-addr=:16379":    "set the same --cluster-secret",
		"--cluster-secret=word": "set --advertise-host",
	} {
		s, err := parseServe(t, "", "--addr", "0.0.0.0:6379", flag)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Node.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", flag, err, want)
		}
	}
}
