package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// This file has clients that renew a login at some nodes while they end it at another, and checks that the
// login stays ended (invariant: expiry is no write).

// loginKind is the commands on a login of one type. KEY stands for its key, and its value is "old". Its expiries
// lie beyond any run.
type loginKind struct {
	create, read string
	renewals     []string
	endings      []loginEnding
}

// loginEnding is a command that replaces or removes a login, and the reply which proves that it has seen the login.
type loginEnding struct{ command, proof string }

var loginKinds = []loginKind{
	{
		"SET KEY old EX 1000000", "GET KEY",
		[]string{"EXPIRE KEY 2000000", "EXPIRE KEY 500000", "GETEX KEY EX 3000000", "PERSIST KEY"},
		[]loginEnding{{"DEL KEY", "(integer) 1"}, {"GETDEL KEY", "old"}, {"SET KEY new XX", "OK"}, {"SET KEY new XX PX 1", "OK"}},
	},
	{
		"HSETEX KEY EX 1000000 FIELDS 2 f old g other", "HGET KEY f",
		[]string{"HEXPIRE KEY 2000000 FIELDS 1 f", "HGETEX KEY EX 500000 FIELDS 1 f", "HPERSIST KEY FIELDS 1 f", "EXPIRE KEY 2000000"},
		[]loginEnding{
			{"DEL KEY", "(integer) 1"}, {"HDEL KEY f", "(integer) 1"}, {"HSET KEY f new", "(integer) 0"},
			{"HSETEX KEY FXX PX 1 FIELDS 1 f new", "(integer) 1"},
		},
	},
}

// A round has loginsPerRound logins. Each is renewed renewalsPerLogin times, within an eighth of the round.
const (
	loginsPerRound   = 40
	renewalsPerLogin = 4
)

// endedLogin is a login whose end was acknowledged.
type endedLogin struct {
	read, ending, node string
	at                 time.Duration
}

// logins records the logins that have ended.
type logins struct {
	clock *History

	mu    sync.Mutex
	ended []endedLogin
}

// run begins logins for a round, which ends with ctx.
func (l *logins) run(ctx context.Context, c *Cluster, seed uint64, length time.Duration) {
	var all sync.WaitGroup
	defer all.Wait()
	host := c.Net.Host("logins", "127.0.7.1")
	for i := range uint64(loginsPerRound) {
		rng := rand.New(rand.NewPCG(seed, 3000+i))
		all.Go(func() {
			if sleep(ctx, memnet.Between(rng, 0, length)) {
				l.live(ctx, c, host, rng, fmt.Sprintf("login%d.%d", seed, i), length/8/renewalsPerLogin)
			}
		})
	}
}

// live creates a login, and renews it at random nodes. One of the renewals races with its end.
func (l *logins) live(ctx context.Context, c *Cluster, host *memnet.Host, rng *rand.Rand, key string, pause time.Duration) {
	kind := loginKinds[rng.IntN(len(loginKinds))]
	anyNode := func() string { names := c.Names(); return names[rng.IntN(len(names))] }
	send := func(node, command string) string {
		client := NewClient(host, c.Node(node).Addr(), requestTimeout)
		defer client.Close()
		return FormatReply(client.Do(strings.Fields(strings.Replace(command, "KEY", key, 1))...))
	}
	if reply := send(anyNode(), kind.create); reply != "OK" && reply != "(integer) 1" {
		return // it may take effect at any time
	}
	var renewals sync.WaitGroup
	defer renewals.Wait()
	for i, last := 0, rng.IntN(renewalsPerLogin); i < renewalsPerLogin && sleep(ctx, pause); i++ {
		node, renewal := anyNode(), kind.renewals[rng.IntN(len(kind.renewals))]
		if renewals.Go(func() { send(node, renewal) }); i != last {
			continue
		}
		if node, e := anyNode(), kind.endings[rng.IntN(len(kind.endings))]; send(node, e.command) == e.proof {
			l.mu.Lock()
			l.ended = append(l.ended, endedLogin{strings.Replace(kind.read, "KEY", key, 1), e.command, node, l.clock.Since()})
			l.mu.Unlock()
		}
	}
}

// sleep reports whether some time has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// checkLogins returns the ended logins that a settled cluster shows again.
func (r Run) checkLogins(c *Cluster, l *logins) (broken []string) {
	if rules := r.rules(); !rules.Durable || r.W <= rules.Wiped || r.Older != 0 { // an older node rewrites the value (exception: mixed cluster)
		return nil
	}
	client := NewClient(c.Net.Host("logins", "127.0.7.1"), c.Node(c.Names()[0]).Addr(), requestTimeout)
	defer client.Close()
	for _, e := range l.ended {
		if r.Sites.Lost != "" && siteOf(e.node) == r.Sites.Lost {
			continue // the end may not have left its site (exception: lost site)
		}
		if value, err := client.Do(strings.Fields(e.read)...); value == "old" || err != nil {
			broken = append(broken, fmt.Sprintf("a renewal has undone %q of %v at %s: %s answers %s", e.ending, e.at, e.node, e.read, FormatReply(value, err)))
		}
	}
	return broken
}
