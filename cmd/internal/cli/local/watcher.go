package local

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/cluster"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
)

const (
	// watchEvery is how often nodes that are up are asked whether they can serve.
	watchEvery = time.Second
	// troubleAfter is how many readiness checks in a row must fail before the user is told.
	troubleAfter = 3
)

// watcher polls the nodes' readiness and reports changes to the user.
type watcher struct {
	configs      []config.Config
	target       connect.Target // n1, as the default user
	denied       bool           // that user may not ask for the status, so only /ready is asked
	nodes        *supervisor
	say          func(format string, args ...any)
	selfFounding bool   // see foundsItself
	home         string // for the sites that it adds
	states       map[string]*nodeState
}

// nodeState is the last state of a node that was reported to the user.
type nodeState struct {
	starts int64 // how often it had been started when it was last up
	bad    int   // consecutive failed checks
	told   bool  // whether the user knows that it cannot serve
}

// awaitReady reports each node as it comes up. It returns nil once all can be used, else the
// reason why not.
func (w *watcher) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	w.states = map[string]*nodeState{}
	if !w.selfFounding {
		if err := w.initIfNew(ctx); err != nil {
			return err
		}
	}
	if err := w.addNewSites(ctx); err != nil {
		return err
	}
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		var unready []string
		for _, c := range w.configs {
			if w.states[c.Name] != nil {
				continue
			}
			if err := w.askUsable(ctx, c); err != nil {
				unready = append(unready, fmt.Sprintf("%s: %v", c.Name, err))
				continue
			}
			w.states[c.Name] = &nodeState{starts: w.nodes.started(c.Name)}
			w.say("  %s is up: %s", c.Name, c.MainAddr())
		}
		missing, gone := w.notReady(ctx)
		if len(missing) == 0 {
			missing = unready
		}
		if len(missing) == 0 {
			return nil
		}
		if gone || ctx.Err() != nil {
			return notReadyError(missing, gone)
		}
		select {
		case <-ctx.Done():
			return notReadyError(missing, false)
		case <-tick.C:
		}
	}
}

// watch reports when a node cannot serve, and when it can again, until ctx ends.
func (w *watcher) watch(ctx context.Context) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for _, c := range w.configs {
			starts := w.nodes.started(c.Name)
			if err := askReady(ctx, c); ctx.Err() == nil {
				w.reportChange(c.Name, starts, err)
			}
		}
	}
}

// reportChange handles the result of a readiness check, and reports a change. The supervisor
// reports nodes that have died.
func (w *watcher) reportChange(name string, starts int64, err error) {
	s := w.states[name]
	if s == nil {
		s = &nodeState{}
		w.states[name] = s
	}
	if err == nil {
		if s.told || s.starts != starts {
			w.say("%s is up again", name)
		}
		*s = nodeState{starts: starts}
		return
	}
	if s.bad++; s.bad >= troubleAfter && !s.told && w.nodes.alive(name) {
		s.told = true
		w.say("%s cannot serve: %v", name, err)
	}
}

// askUsable returns why the commands of the welcome text would fail on a node, nil if they work.
func (w *watcher) askUsable(ctx context.Context, c config.Config) error {
	if err := askReady(ctx, c); err != nil {
		return err
	}
	sentinel := w.target.At(cmp.Or(c.SentinelAddr, c.TLSSentinelAddr)).WithoutLogin().Client(watchEvery)
	defer sentinel.Close()
	said, err := sentinel.Do(ctx, "SENTINEL", "CKQUORUM", c.SentinelNames[0]).Text()
	if err != nil {
		return fmt.Errorf("its Sentinel: %w", err)
	}
	ready, want := 0, siteSize(w.configs)
	if _, err := fmt.Sscanf(said, "OK %d", &ready); err != nil || ready < want {
		return fmt.Errorf("its Sentinel knows %d of %d nodes as ready", ready, want)
	}
	return nil
}

// askReady returns why a node cannot serve, nil if it can.
func askReady(ctx context.Context, c config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, watchEvery)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.HTTPAddr+"/ready", nil)
	if err != nil {
		return err
	}
	reply, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("it does not answer: %w", err)
	}
	defer reply.Body.Close()
	var said health.Condition
	if err := json.NewDecoder(reply.Body).Decode(&said); err != nil {
		return fmt.Errorf("unexpected answer to /ready: %w", err)
	}
	said.Reason = cmp.Or(said.Reason, said.Status) // under --http-auth, only users are told the reason
	return said.Err()
}

// notReadyError returns the error for a cluster in which some nodes cannot be used.
func notReadyError(missing []string, gone bool) error {
	if gone {
		return fmt.Errorf("not the whole cluster answers: %s", strings.Join(missing, "; "))
	}
	return fmt.Errorf("the cluster does not answer yet: %s", strings.Join(missing, "; "))
}

// notReady lists the nodes that cannot be used yet, each with the reason. gone means that
// waiting will not help.
func (w *watcher) notReady(ctx context.Context) (missing []string, gone bool) {
	for _, c := range w.configs {
		if !w.nodes.supervised(c.Name) {
			missing, gone = append(missing, c.Name+" is not running"), true
			continue
		}
		if err := w.checkServing(ctx, c, siteSize(w.configs)); err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", c.Name, err))
		}
	}
	return missing, gone
}

// checkServing is [cluster.CheckServing] for one node. Once the default user has been denied, it
// returns nil without asking: each attempt would count as a failed login.
func (w *watcher) checkServing(ctx context.Context, c config.Config, members int) error {
	if w.denied {
		return nil
	}
	err := cluster.CheckServing(ctx, w.target.At(c.MainAddr()), members)
	if w.denied = connect.IsDenied(err); w.denied {
		return nil
	}
	return err
}
