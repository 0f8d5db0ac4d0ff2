package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/redis/go-redis/v9"
)

// toolRun is what one run of a tool has cost.
type toolRun struct {
	took   time.Duration
	tool   int // its peak memory, in MiB
	before int // the memory of the largest node
	peak   int // likewise, during the run
}

// measureBackup loads a cluster with redis-cli --pipe, backs it up, and restores the backup into
// an empty cluster.
func measureBackup(ctx context.Context, o options) error {
	file := filepath.Join(o.dir, "backup.rdb")
	source := &cluster{options: o, port: o.port}
	loaded, saved, latencies, err := source.loadAndBackUp(ctx, file)
	if source.stop(); err != nil {
		return err
	}
	target := &cluster{options: o, port: o.port}
	defer target.stop()
	restored, err := target.restore(ctx, file)
	if err != nil {
		return err
	}
	row := func(name string, r toolRun, asked string) []string {
		return []string{
			name, fmt.Sprintf("%.1f s", r.took.Seconds()), fmt.Sprintf("%.0f", float64(o.backup)/r.took.Seconds()),
			fmt.Sprintf("%.2f", loaded.took.Seconds()/r.took.Seconds()), asked,
			fmt.Sprintf("%d MiB", r.tool), fmt.Sprintf("%d MiB", r.before), fmt.Sprintf("%d MiB", r.peak),
		}
	}
	printTable(os.Stdout, [][]string{
		{fmt.Sprintf("%d keys", o.backup), "time", "keys/s", "ratio", "at least", "tool's peak", "node before", "node's peak"},
		row("redis-cli --pipe", loaded, ""), row("dynaring backup", saved, "3"), row("dynaring restore", restored, "1"),
	}, o.markdown)
	fmt.Println()
	printTable(os.Stdout, latencies, o.markdown)
	return nil
}

// loadAndBackUp starts and loads the cluster, and backs it up: first alone, then beside clients.
func (c *cluster) loadAndBackUp(ctx context.Context, file string) (loaded, saved toolRun, latencies [][]string, err error) {
	if err = c.bootstrap(ctx); err != nil {
		return loaded, saved, nil, err
	}
	commands, w := io.Pipe()
	defer commands.Close()
	go func() { w.CloseWithError(writeSets(w, c.backup)) }()
	pipe := exec.CommandContext(ctx, "redis-cli", "-u", "redis://"+c.addr(0), "--pipe")
	pipe.Stdin = commands
	if loaded, err = c.runTool(ctx, pipe); err != nil {
		return loaded, saved, nil, err
	}
	backup := func() *exec.Cmd { return exec.CommandContext(ctx, c.binary, "backup", file, "-a", c.addr(0)) }
	if saved, err = c.runTool(ctx, backup()); err != nil {
		return loaded, saved, nil, err
	}
	latencies, err = c.compareLatencies(ctx, backup)
	return loaded, saved, latencies, err
}

// writeSets writes a SET for each key, with a value that does not compress.
func writeSets(w io.Writer, keys int) error {
	buffer, noise, value := bufio.NewWriterSize(w, 1<<16), rand.NewChaCha8([32]byte{}), make([]byte, steadyValue)
	for i := range keys {
		key := keyOf(i)
		noise.Read(value)
		if _, err := fmt.Fprintf(buffer, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(key), key, len(value), value); err != nil {
			return err
		}
	}
	return buffer.Flush()
}

// compareLatencies runs a light load without and with a backup, in turns, and returns a table.
func (c *cluster) compareLatencies(ctx context.Context, backup func() *exec.Cmd) ([][]string, error) {
	light := steadyLoad{
		connect: func(client int) redis.UniversalClient { return nodeClient(c.addr(client % initialNodes)) },
		keys:    c.backup, value: steadyValue, rate: steadyRate,
	}
	pause := func() error {
		time.Sleep(time.Duration(c.seconds * float64(time.Second)))
		return ctx.Err()
	}
	var without, with []measured
	for range c.rounds {
		a, b := light.measure(ctx, pause), light.measure(ctx, func() error { return runCommand(backup(), func(int) {}) })
		if err := errors.Join(a.err, b.err); err != nil {
			return nil, err
		}
		without, with = append(without, a), append(with, b)
	}
	usual := sum(without).all.at(0.99)
	row := func(name string, m measured, asked string) []string {
		ms := func(q float64) string { return fmt.Sprintf("%.2f ms", m.all.at(q).Seconds()*1000) }
		ratio := fmt.Sprintf("%.2f", m.all.at(0.99).Seconds()/usual.Seconds())
		return []string{name, ms(0.5), ms(0.99), ratio, asked, ms(1), fmt.Sprint(m.failed)}
	}
	return [][]string{
		{fmt.Sprintf("%d requests/s", steadyRate), "p50", "p99", "ratio", "at most", "longest", "failed"},
		row("without a backup", sum(without), ""), row("during a backup", sum(with), "2"),
	}, nil
}

// restore starts the cluster, restores a backup into it, and checks that no key is missing.
func (c *cluster) restore(ctx context.Context, file string) (toolRun, error) {
	if err := c.bootstrap(ctx); err != nil {
		return toolRun{}, err
	}
	r, err := c.runTool(ctx, exec.CommandContext(ctx, c.binary, "restore", file, "-a", c.addr(0)))
	if err != nil {
		return r, err
	}
	client := patientClient(c.addr(0))
	defer client.Close()
	keys, err := client.DBSize(ctx).Result()
	if err == nil && keys != int64(c.backup) {
		err = fmt.Errorf("%d of %d keys were restored", keys, c.backup)
	}
	return r, err
}

// runTool waits until the nodes have done the background work of earlier writes, and then
// measures a tool.
func (c *cluster) runTool(ctx context.Context, tool *exec.Cmd) (r toolRun, err error) {
	if err := c.idle(ctx); err != nil {
		return r, err
	}
	if r.before, err = c.largestNode(resetPeakMemory); err != nil {
		return r, err
	}
	began := time.Now()
	// The peak in the usage of a process that has ended includes that of its parent.
	err = runCommand(tool, func(pid int) {
		if peak, err := peakMemory(pid); err == nil { // else it has just ended
			r.tool = peak
		}
	})
	if r.took = time.Since(began); err != nil {
		return r, err
	}
	r.peak, err = c.largestNode(peakMemory)
	return r, err
}

// largestNode returns the highest of the nodes' figures.
func (c *cluster) largestNode(figure func(pid int) (int, error)) (largest int, err error) {
	for _, node := range c.nodes {
		n, err := figure(node.Process.Pid)
		if err != nil {
			return 0, err
		}
		largest = max(largest, n)
	}
	return largest, nil
}

// runCommand runs a command to its end, and calls poll meanwhile. An error has the command's output.
func runCommand(cmd *exec.Cmd, poll func(pid int)) error {
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case <-time.After(pollEvery):
			poll(cmd.Process.Pid)
		case err := <-ended:
			if err != nil {
				return fmt.Errorf("%v: %w\n%s", cmd, err, &output)
			}
			return nil
		}
	}
}
