package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// toolData are what the tools move.
var toolData = []*data{keys(5_000, 100, "SET s:# @"), hashes20, hashes1000, lists100, zsets100}

// tool is a run of dynaring's command line.
type tool struct {
	// args have these placeholders: the addresses SYSTEM and REDIS, and the files DUMP, which has the data, and NEW.
	args     string
	toSystem bool // it writes to the system, which it otherwise reads
}

func (r Row) running(t tool) Row { r.tool, r.Slow = &t, true; return r }

// outside is the other side of the tools: a single Redis, and its snapshot of toolData.
type outside struct {
	*system.System
	dump string
	keys int
	full map[string]bool // which sides have the data, by their addresses
}

func (t *Target) prepareTool(ctx context.Context, tool tool) (_ Sender, err error) {
	if t.Name == system.Kvrocks().Name { // the tools are made for Redis, and a copy to Kvrocks fails only in the end
		return nil, system.ErrNoInterface
	}
	if t.outside == nil {
		t.outside, err = t.startOutside(ctx)
	}
	return toolSender{t, tool}, err
}

func (t *Target) startOutside(ctx context.Context) (*outside, error) {
	o := t.options
	o.Port, o.TLS = t.SparePort(), nil
	s, err := system.SingleRedis().Start(ctx, o)
	if err != nil {
		return nil, err
	}
	c := load.PatientClient(s.Addr())
	defer c.Close()
	err = cmp.Or(c.FlushAll(ctx).Err(), NewTarget(s, o).fill(ctx, toolData...), c.Save(ctx).Err())
	dir, keys := c.ConfigGet(ctx, "dir"), c.DBSize(ctx)
	if err := cmp.Or(err, dir.Err(), keys.Err()); err != nil {
		s.Nodes.Stop()
		return nil, err
	}
	return &outside{s, filepath.Join(dir.Val()["dir"], "dump.rdb"), int(keys.Val()), map[string]bool{s.Addr(): true}}, nil
}

// toolSender makes a turn one run of a tool, and each key a request.
type toolSender struct {
	*Target
	tool
}

// sides returns the addresses that the tool reads and writes. A file stands for the server that is not involved.
func (s toolSender) sides() (from, to string) {
	if s.toSystem {
		return s.outside.Addr(), s.Addr()
	}
	return s.Addr(), s.outside.Addr()
}

// Reset gives the data to the side that the tool reads, and empties the other.
func (s toolSender) Reset(ctx context.Context) error {
	defer s.rest(ctx)
	from, to := s.sides()
	if !s.outside.full[from] {
		if err := s.run(ctx, "restore DUMP -a "+from); err != nil {
			return err
		}
	}
	s.outside.full[from], s.outside.full[to] = true, false
	c := load.PatientClient(to)
	defer c.Close()
	return c.FlushAll(ctx).Err()
}

func (s toolSender) Measure(ctx context.Context, _ load.Load, _ time.Duration) (load.Result, error) {
	return s.Send(ctx, 1)
}

func (s toolSender) Send(ctx context.Context, _ int) (load.Result, error) {
	began := time.Now()
	err := s.run(ctx, s.args)
	took := time.Since(began)
	return load.Result{Times: slices.Repeat(load.Times{took}, s.outside.keys), Took: took}, err
}

// run runs the system's own program, or for another server the one that is measured.
func (s toolSender) run(ctx context.Context, args string) error {
	places := strings.NewReplacer("SYSTEM", s.Addr(), "REDIS", s.outside.Addr(), "DUMP", s.outside.dump, "NEW", s.outside.dump+".new")
	words := strings.Fields(args)
	for i, word := range words {
		words[i] = places.Replace(word)
	}
	command := exec.CommandContext(ctx, cmp.Or(s.Program, s.options.Binary), words...)
	command.Env = launch.Environ()
	out, err := command.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return fmt.Errorf("dynaring %s: %w", words[0], load.Refusal(strings.Join(strings.Fields(string(out)), " ")))
	}
	return err
}
