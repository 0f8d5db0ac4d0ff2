package sites

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
	"github.com/dynaring/dynaring/cmd/internal/netlab"
)

const (
	valueSize = 1 << 10
	// checkBatch is how many keys one command looks for.
	checkBatch = 500
)

// writer sets new keys in a site, at a moderate rate.
type writer struct {
	site *system.Cluster
	size int // of a value

	mu    sync.Mutex
	next  int
	acked []string
}

// during writes while f runs.
func (w *writer) during(ctx context.Context, f func() error) load.Latencies {
	return steady(w.site, func(c redis.UniversalClient, _ string) error {
		w.mu.Lock()
		w.next++
		i := w.next
		w.mu.Unlock()
		key := fmt.Sprintf("%s:%09d", w.site.Site, i)
		err := c.Set(ctx, key, load.Value(i, w.size), 0).Err()
		if err == nil {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.acked = append(w.acked, key)
		}
		return err
	}).Measure(ctx, f)
}

// keys returns the keys that have been acknowledged so far.
func (w *writer) keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acked
}

// waitForKeys returns when a site has all of some keys.
func waitForKeys(ctx context.Context, site *system.Cluster, keys []string) error {
	c := load.PatientClient(site.Addr(0))
	defer c.Close()
	return system.WaitFor(ctx, arriveLimit, func() bool {
		for len(keys) > 0 {
			some := keys[:min(len(keys), checkBatch)]
			if c.Exists(ctx, some[0]).Val() == 0 || c.Exists(ctx, some...).Val() < int64(len(some)) {
				return false
			}
			keys = keys[len(some):]
		}
		return true
	})
}

// measureBytes counts all packets between the sites, in both directions and with their headers.
func (p *pair) measureBytes(ctx context.Context) error {
	if err := p.start(ctx); err != nil {
		return err
	}
	length, w, first := 6*p.AllTurns(), &writer{site: p.east, size: valueSize}, p.carried()
	if err := sleep(ctx, p.AllTurns())(); err != nil {
		return err
	}
	idle := p.carried() - first
	if err := w.during(ctx, sleep(ctx, length)).Err; err != nil {
		return err
	}
	keys := w.keys()
	err := waitForKeys(ctx, p.west, keys)
	each := float64(p.carried()-first-idle) / float64(len(keys))
	fmt.Printf("%d SETs of 1 KiB in %v took %.0f bytes each over the link, %.2f times key and value. Idle sites exchange %.0f bytes a second.\n",
		len(keys), length, each, each/float64(len(keys[0])+valueSize), float64(idle)/p.AllTurns().Seconds())
	return err
}

// measureCatchUp writes in both sites, during a cut and until each has the other's writes of the cut.
func (p *pair) measureCatchUp(ctx context.Context) error {
	if err := p.start(ctx); err != nil {
		return err
	}
	east, west := &writer{site: p.east, size: valueSize}, &writer{site: p.west, size: valueSize}
	cutAndHeal := func() error {
		p.setLink(linkCut)
		if err := sleep(ctx, p.Cut)(); err != nil {
			return err
		}
		healed, carried, fromEast, fromWest := time.Now(), p.carried(), east.keys(), west.keys()
		p.setLink(linkUp)
		if err := waitForKeys(ctx, p.west, fromEast); err != nil {
			return err
		}
		err := waitForKeys(ctx, p.east, fromWest)
		fmt.Printf("The %d and %d SETs of 1 KiB that the sites took in a cut of %v had arrived, and been read, %.0f s after it. The link carried %d MiB meanwhile.\n",
			len(fromEast), len(fromWest), p.Cut, time.Since(healed).Seconds(), (p.carried()-carried)>>20)
		return err
	}
	var inWest load.Latencies
	inEast := east.during(ctx, func() error { inWest = west.during(ctx, cutAndHeal); return inWest.Err })
	fmt.Printf("%d of %d SETs failed.\n", inEast.Failed+inWest.Failed, east.next+west.next)
	return inEast.Err
}

const (
	// slowRate is the rate of a slow link, in bytes a second.
	slowRate  = 10_000_000
	bulkKeys  = 300_000
	longList  = 1_000_000
	hugeValue = 20_000_000
)

var linkSlow = netlab.Condition{Delay: delay, Rate: slowRate}

// measureLoading times how a new site copies the data over a slow link.
func (p *pair) measureLoading(ctx context.Context) error {
	p.setLink(linkSlow)
	if err := p.east.Bootstrap(ctx); err != nil {
		return err
	}
	if err := load.FillKeys(ctx, p.east.Addrs(), bulkKeys, valueSize); err != nil {
		return err
	}
	began, carried := time.Now(), p.carried()
	if err := p.addWest(ctx); err != nil {
		return err
	}
	fmt.Printf("A new site has loaded %d MB in values of 1 KiB in %.0f s. The link of %d MB/s carried %d MB.\n",
		bulkKeys*valueSize/1_000_000, time.Since(began).Seconds(), slowRate/1_000_000, (p.carried()-carried)/1e6)
	if n, err := p.west.NodeClient(0).DBSize(ctx).Result(); n != bulkKeys {
		return fmt.Errorf("it has %d of %d keys: %v", n, bulkKeys, err)
	}
	return nil
}

// measureLarge times large keys over a slow link.
func (p *pair) measureLarge(ctx context.Context) error {
	p.setLink(linkSlow)
	p.east.Args = append(p.east.Args, "--timeout", "10s")
	if err := p.start(ctx); err != nil {
		return err
	}
	east, west := load.PatientClient(p.east.Addr(0)), load.PatientClient(p.west.Addr(0))
	defer east.Close()
	defer west.Close()
	push := func() (err error) {
		for i := 0; i < longList && err == nil; {
			args := []any{"RPUSH", "list"}
			for ; len(args) < 2+checkBatch; i++ {
				args = append(args, fmt.Sprintf("%016d", i))
			}
			err = east.Do(ctx, args...).Err()
		}
		return err
	}
	value := make([]byte, hugeValue)
	rand.NewChaCha8([32]byte{}).Read(value)
	rows := [][]string{{"", "MB", "readable after, s", "MB over the link"}}
	for _, step := range []struct {
		name  string
		bytes int
		write func() error
		query []any // is answered with want in the end
		want  int
	}{
		{"one value", hugeValue, func() error { return east.Set(ctx, "value", value, 0).Err() }, []any{"STRLEN", "value"}, hugeValue},
		{"a million elements are pushed", 16 * longList, push, []any{"LLEN", "list"}, longList},
	} {
		began, carried := time.Now(), p.carried()
		err := step.write()
		if err == nil {
			err = system.WaitFor(ctx, arriveLimit, func() bool { return west.Do(ctx, step.query...).Val() == int64(step.want) })
		}
		took := time.Since(began)
		if err == nil {
			err = sleep(ctx, 10*time.Second)() // needless copies would follow
		}
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		rows = append(rows, []string{
			step.name, fmt.Sprint(step.bytes / 1e6), fmt.Sprintf("%.1f", took.Seconds()),
			fmt.Sprint((p.carried() - carried) / 1e6),
		})
		fmt.Fprintln(os.Stderr, strings.Join(rows[len(rows)-1], " | "))
	}
	fmt.Printf("Over a link of %d MB/s. Times count from the first command.\n\n", slowRate/1_000_000)
	p.PrintTable(rows)
	return nil
}
