package gossip

import (
	"crypto/sha256"
	"slices"
	"strings"
	"sync"
)

// SetSecrets rotates the cluster secret while the node runs. Gossip is encrypted with secret
// from now on, and can be decrypted with it or with one of accepted. A node that was started
// without a secret stays without. SetSecrets must not be called concurrently with itself.
//
// A cluster rotates its secret in three rounds, each of which reaches all nodes before the next
// one begins: all accept the new secret too; all encrypt with it; none accepts the old one any
// more. So the nodes always understand each other, although they are never changed at the same
// moment.
func (g *Gossip) SetSecrets(secret []byte, accepted ...[]byte) {
	if g.keys == nil {
		return
	}
	// Keyring removes keys in place, from an array that memberlist may be reading. That is safe
	// for the last key. A message that cannot be decrypted at this moment is sent again.
	keep := func(n int) {
		for all := g.keys.GetKeys(); len(all) > n; all = g.keys.GetKeys() {
			_ = g.keys.RemoveKey(all[len(all)-1]) // it only refuses the first one
		}
	}
	keep(1)
	for i, s := range append([][]byte{secret}, accepted...) {
		key := sha256.Sum256(s)
		_ = g.keys.AddKey(key[:]) // it only refuses keys of another size
		if i == 0 {
			_ = g.keys.UseKey(key[:])
			keep(1)
		}
	}
}

// secretMismatches are the gossip addresses whose nodes have another secret.
type secretMismatches struct {
	mu    sync.Mutex
	addrs map[string]bool
}

// record stores the result of contacting the node at an address.
func (s *secretMismatches) record(addr string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isSecretError(err) {
		delete(s.addrs, addr)
		return
	}
	if s.addrs == nil {
		s.addrs = map[string]bool{}
	}
	s.addrs[addr] = true // one for each member, and each address in --join, at most
}

// MembersWithOtherSecret returns the members that do not look alive because they have another cluster secret
// than this node.
func (g *Gossip) MembersWithOtherSecret() (names []string) {
	v := g.View()
	g.secretMismatches.mu.Lock()
	defer g.secretMismatches.mu.Unlock()
	for name, m := range v.Members {
		if !v.Alive[name] && g.secretMismatches.addrs[m.GossipAddr] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// secretErrors are what memberlist's errors say when two nodes have different secrets. It has no error
// values for them.
var secretErrors = []string{
	"no installed keys could decrypt the message",
	"encryption is configured but remote state is not encrypted",
	"remote state is encrypted and encryption is not configured",
}

func isSecretError(err error) bool {
	return err != nil && slices.ContainsFunc(secretErrors, func(text string) bool { return strings.Contains(err.Error(), text) })
}
