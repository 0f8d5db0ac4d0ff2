package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
)

const (
	// watchEvery is how often nodes that are up are asked whether they can serve.
	watchEvery = time.Second
	// troubleAfter is how often in a row a node must say no before the user is told.
	troubleAfter = 3
)

// watcher tells the user how the nodes of `local` are, while the fleet keeps them running.
type watcher struct {
	configs []config.Config
	nodes   *fleet
	say     func(format string, args ...any)
	sights  map[string]*sight
}

// sight is what the user was told last about a node.
type sight struct {
	starts int64 // how often it had been started when it was last up
	bad    int   // how often in a row it has said no
	told   bool  // whether the user knows that it cannot serve
}

// comeUp reports each node as it comes up. It returns nil once all can be used, else the
// reason why not.
func (w *watcher) comeUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, localReadyTimeout)
	defer cancel()
	w.sights = map[string]*sight{}
	if err := foundLocal(ctx, w.configs, w.nodes.given); err != nil {
		return err
	}
	tick := time.NewTicker(localPollEvery)
	defer tick.Stop()
	for {
		var unready []string
		for _, c := range w.configs {
			if w.sights[c.Name] != nil {
				continue
			}
			if err := askReady(ctx, c); err != nil {
				unready = append(unready, fmt.Sprintf("%s: %v", c.Name, err))
				continue
			}
			w.sights[c.Name] = &sight{starts: w.nodes.started(c.Name)}
			w.say("  %s is up: %s", c.Name, c.Addr)
		}
		missing, gone := notReady(ctx, w.configs, w.nodes.given)
		if len(missing) == 0 {
			missing = unready
		}
		if len(missing) == 0 {
			return nil
		}
		if gone || ctx.Err() != nil {
			return notAll(missing, gone)
		}
		select {
		case <-ctx.Done():
			return notAll(missing, false)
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
				w.look(c.Name, starts, err)
			}
		}
	}
}

// look handles a node's answer, and tells the user if something has changed. Nodes that
// have died are reported by the fleet.
func (w *watcher) look(name string, starts int64, err error) {
	s := w.sights[name]
	if s == nil {
		s = &sight{}
		w.sights[name] = s
	}
	if err == nil {
		if s.told || s.starts != starts {
			w.say("%s is up again", name)
		}
		*s = sight{starts: starts}
		return
	}
	if s.bad++; s.bad >= troubleAfter && !s.told && w.nodes.alive(name) {
		s.told = true
		w.say("%s cannot serve: %v", name, err)
	}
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
	return said.Err()
}
