package gossip

import (
	"crypto/sha256"
	"slices"
	"testing"

	"github.com/hashicorp/memberlist"
	"pgregory.net/rapid"
)

// After each change the keyring holds exactly the given secrets, with the first as primary,
// whatever it held before. A goroutine reads the keys concurrently, as memberlist does.
func TestSetSecrets(t *testing.T) {
	secret := rapid.SampledFrom([]string{"a", "b", "c", "d"})
	rapid.Check(t, func(t *rapid.T) {
		g := &Gossip{keys: new(memberlist.Keyring)}
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for n := 0; ; n++ {
				for _, key := range g.keys.GetKeys() {
					n += int(key[0])
				}
				select {
				case <-stop:
					return
				default:
				}
			}
		}()
		for range 5 {
			first := secret.Draw(t, "first")
			more := rapid.SliceOfNDistinct(secret.Filter(func(s string) bool { return s != first }), 0, 2, rapid.ID).Draw(t, "more")
			var want, accepted [][]byte
			for i, s := range append([]string{first}, more...) {
				key := sha256.Sum256([]byte(s))
				if want = append(want, key[:]); i > 0 {
					accepted = append(accepted, []byte(s))
				}
			}
			g.SetSecrets([]byte(first), accepted...)
			if got := g.keys.GetKeys(); !slices.EqualFunc(got, want, slices.Equal) {
				t.Errorf("%q, %q: %x", first, more, got)
			}
		}
		close(stop)
		<-stopped
	})
}
