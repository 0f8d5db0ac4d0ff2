package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/peer"
)

const refusedAsStrict = "-NOQUORUM a strict key needs a majority of its replicas, and 1 of the 2 needed can be reached"

// parted is five nodes, of which eu1 and eu2 are cut off. Only eu1 of them owns the keys with the hash tag, and it leads those.
type parted struct {
	*siteRun
	keys *strings.Replacer // STOCK is 10; CART has the same slot, and ELSEWHERE another
}

func inPartition(t *testing.T, test func(*parted)) {
	inSite(t, 5, nil, func(s *siteRun) {
		s.makeStrict()
		tag := s.tagsOwnedBy(1, "eu1", "eu3", "eu4")[0]
		p := &parted{s, strings.NewReplacer("STOCK", "stock:"+tag, "CART", "cart:"+tag, "ELSEWHERE", s.tagsOwnedBy(1, "eu2", "eu1")[0])}
		s.want("eu2", p.keys.Replace("SET STOCK 10"), "OK")
		s.mustFault(s.t, "cut eu1 eu2|eu3 eu4 eu5")
		for _, node := range s.Names() {
			s.await(node, p.keys.Replace("INCR CART.warm"), "(integer)")
		}
		time.Sleep(peer.MaxHiccup + silenceNoticed)
		test(p)
	})
}

func (p *parted) send(node, commands string) string {
	return FormatReply(p.client(node).Pipeline(expandCommands(commands, p.keys)...))
}

func (p *parted) heal() {
	p.mustFault(p.t, "heal")
	succeed(p.t, p.AwaitSettled())
}

func TestOnlyTheMajorityOfOwnersServesAStrictKey(t *testing.T) {
	inPartition(t, func(p *parted) {
		const sell = "redis.call('set',ARGV[1],'x')redis.call('decr',ARGV[2])"
		for _, node := range []string{"eu1", "eu2"} {
			for _, commands := range []string{
				"DECR STOCK", "SET STOCK 0", "DEL STOCK", "EXPIRE STOCK 1", "GET STOCK", "DGET STOCK", "MGET CART STOCK",
				"MSET CART x STOCK 0", "MSET ELSEWHERE x STOCK 0", "RENAME STOCK ELSEWHERE",
				"MULTI; SET CART x; DECR STOCK; EXEC", "MULTI; SET ELSEWHERE x; DECR STOCK; EXEC", "MULTI; SET ELSEWHERE x; GET STOCK; EXEC",
				"EVAL " + sell + " 2 CART STOCK CART STOCK", "EVAL " + sell + " 0 ELSEWHERE STOCK",
				"DQUORUM R 1 W 1; DECR STOCK; SET STOCK 0; DQUORUM R 2 W 2",
			} {
				began := time.Now()
				if got := p.send(node, commands); !strings.Contains(got, refusedAsStrict) || time.Since(began) > time.Second {
					p.t.Errorf("%s at %s: %s after %v", commands, node, got, time.Since(began))
				}
			}
		}
		p.want("eu1", p.keys.Replace("DGET STOCK R 1"), "[")
		p.want("eu5", p.keys.Replace("DECR STOCK"), "(integer) 9")
		p.heal()
		p.want("eu2", p.keys.Replace("MGET STOCK CART ELSEWHERE"), "[9 (nil) (nil)]")
	})
}

func TestRefusedStockFailsNoCartOfItsPipeline(t *testing.T) {
	inPartition(t, func(p *parted) {
		const rounds = 10 // so many are joined
		total := 0
		for _, node := range []string{"eu1", "eu2"} {
			for _, sale := range []string{
				"DECR STOCK", "MULTI; DECR STOCK; EXEC", "EVAL redis.call('decr',KEYS[1]) 1 STOCK", "EVAL redis.call('decr',ARGV[1]) 1 CART STOCK",
			} {
				carts := "INCR CART; EVAL return(redis.call('incr',KEYS[1])) 1 CART; " + sale + "; INCR ELSEWHERE"
				got := p.send(node, strings.Join(slices.Repeat([]string{carts}, rounds), ";"))
				if total += rounds; strings.Count(got, refusedAsStrict) != rounds || strings.Count(got, "(integer)") != 3*rounds {
					p.t.Errorf("%s at %s: %s", carts, node, got)
				}
			}
		}
		p.heal()
		p.want("eu3", p.keys.Replace("MGET STOCK CART ELSEWHERE"), fmt.Sprintf("[10 %d %d]", 2*total, total))
	})
}

func TestStrictKeysTakeOnlyConditionalSiblingWrites(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.makeStrict()
		for _, command := range []string{"DPUT stock:a 1", "DPUT stock:a 1 FIELD f", "DPUT stock:a 1 W 3"} {
			s.want("eu1", command, "-ERR this key is strict: use IFCONTEXT")
		}
		context, err := s.client("eu2").Do("DPUT", "stock:a", "1", "IFCONTEXT", "")
		succeed(s.t, err)
		s.want("eu3", fmt.Sprint("DDEL stock:a CONTEXT ", context), "-ERR this key is strict: use IFCONTEXT")
		s.want("eu3", fmt.Sprint("DDEL stock:a IFCONTEXT ", context), "AQ")
		s.want("eu1", "EXISTS stock:a", "(integer) 0")
	})
}

// The ordinary write shows that the crash loses what has no fsync.
func TestStrictKeysAreAlwaysSynced(t *testing.T) {
	for _, write := range []string{"SET stock:a 1", "MULTI; SET stock:a 1; SET other 1; EXEC", "EVAL redis.call('set',KEYS[1],1) 1 stock:a"} {
		t.Run(strings.Fields(write)[0], func(t *testing.T) {
			inSite(t, 3, func(cfg *config.Config) { cfg.Durability = "interval" }, func(s *siteRun) {
				s.makeStrict()
				time.Sleep(1500 * time.Millisecond)
				_, err := lastReply(s.client("eu2").Pipeline(expandCommands(write, strings.NewReplacer())...))
				succeed(s.t, err)
				s.want("eu2", "SET cart 1", "OK")
				s.mustFault(s.t, "crash eu1", "crash eu2", "crash eu3", "start eu1", "start eu2", "start eu3")
				succeed(s.t, s.AwaitSettled())
				s.want("eu3", "MGET stock:a cart", "[1 (nil)]")
			})
		})
	}
}
