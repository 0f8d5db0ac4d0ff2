package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// The settings for measuring joins: values of some KB, so that filling is quick, and
// clients that do not use the whole machine.
const (
	joinPort  = 7500
	joinValue = 4 << 10 // bytes
	joinRate  = 1000    // requests a second
	joinRest  = 20 * time.Second
	// joinRoom is how many times the data must fit on the disk: three times in the first nodes,
	// twice in the joining nodes, once as a copy, and some for compactions.
	joinRoom = 8
	// idleShare is the share of a core below which nodes count as idle.
	idleShare, idleFor = 0.15, 2 * time.Second
)

// joinNodes measures how one node joins three idle nodes, and how another joins under client
// load. The baseline for both is copying rows from one Pebble store into another.
func joinNodes(ctx context.Context, o options) error {
	c := &cluster{options: o, port: o.port}
	defer c.stop()
	var disk syscall.Statfs_t
	if err := syscall.Statfs(o.dir, &disk); err != nil {
		return err
	}
	size := min(int64(o.join)<<20, int64(disk.Bavail)*disk.Bsize/joinRoom)
	if err := c.bootstrap(ctx); err != nil {
		return err
	}
	if err := fill(ctx, c.addr, int(size/joinValue), joinValue); err != nil {
		return err
	}
	if err := c.idle(ctx); err != nil {
		return err
	}
	rows := [][]string{{"", "MB", "seconds", "MB/s", "ratio to the copy", "processor s/GB", "moved to the ideal 1/S", "p50", "p99"}}
	copied, err := c.copyOne(ctx)
	if err != nil {
		return err
	}
	rows = append(rows, copied.row("one Pebble into another", copied))
	joined, err := c.join(ctx, size)
	if err != nil {
		return err
	}
	rows = append(rows, joined.row("a node joins three", copied))
	if err := c.idle(ctx); err != nil {
		return err
	}
	load := steadyLoad{
		connect: func(client int) redis.UniversalClient { return nodeClient(c.addr(client % 2)) },
		keys:    int(size / joinValue), value: joinValue, rate: joinRate,
	}
	rest := load.measure(ctx, func() error { time.Sleep(joinRest); return nil })
	during := load.measure(ctx, func() (err error) { joined, err = c.join(ctx, size); return err })
	if err := errors.Join(rest.err, during.err); err != nil {
		return err
	}
	rows = append(rows, append([]string{"clients at rest", "", "", "", "", "", ""}, percentiles(rest)...),
		append(joined.row("a node joins four, with clients", copied)[:7], percentiles(during)...))
	printTable(os.Stdout, rows, o.markdown)
	return nil
}

func percentiles(m measured) []string {
	return []string{m.all.at(0.5).Round(10 * time.Microsecond).String(), m.all.at(0.99).Round(10 * time.Microsecond).String()}
}

// transfer is the measurement of one data transfer.
type transfer struct {
	bytes int64
	took  time.Duration
	used  time.Duration // CPU time of all participants
	ideal int64         // size of the new node's share in bytes; 0: unknown
}

func (t transfer) rate() float64 { return float64(t.bytes) / t.took.Seconds() }

func (t transfer) row(name string, copied transfer) []string {
	ideal := ""
	if t.ideal > 0 {
		ideal = fmt.Sprintf("%.3f", float64(t.bytes)/float64(t.ideal))
	}
	row := []string{name, fmt.Sprint(t.bytes >> 20), fmt.Sprintf("%.1f", t.took.Seconds()), fmt.Sprintf("%.1f", t.rate()/(1<<20)),
		fmt.Sprintf("%.2f", t.rate()/copied.rate()), fmt.Sprintf("%.1f", t.used.Seconds()/float64(t.bytes)*(1<<30)), ideal, "", ""}
	fmt.Fprintln(os.Stderr, strings.Join(row, " | "))
	return row
}

// join starts one more node, and returns when that node owns its share of the data.
func (c *cluster) join(ctx context.Context, size int64) (t transfer, err error) {
	n := len(c.nodes)
	began, before := time.Now(), c.cpuTime()
	if err := c.start(n); err != nil {
		return t, err
	}
	if err := waitFor(ctx, joinLimit, func() bool { return owns(ctx, c.addr(n), n+1) }); err != nil {
		return t, fmt.Errorf("joining: %w", err)
	}
	t.took, t.used = time.Since(began), c.cpuTime()-before
	numbers, err := infoOf(ctx, c.addr(n))
	t.bytes = numbers["dynaring_takeover_bytes"]
	t.ideal = size * initialNodes / int64(n+1)
	return t, err
}

// idle waits until the nodes have finished compactions and returned their strays.
func (c *cluster) idle(ctx context.Context) error {
	return waitForIdle(ctx, joinLimit, c.cpuTime, idleShare, idleFor)
}

// cpuTime returns the processor time that the nodes have taken.
func (c *cluster) cpuTime() (sum time.Duration) {
	for _, n := range c.nodes {
		sum += cpuTime(n.Process.Pid)
	}
	return sum
}

func cpuTime(pid int) (sum time.Duration) {
	const tick = 10 * time.Millisecond
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	if fields := strings.Fields(rest); len(fields) > 12 {
		for _, f := range fields[11:13] {
			ticks, _ := strconv.ParseInt(f, 10, 64)
			sum += time.Duration(ticks) * tick
		}
	}
	return sum
}

// A copy uses the settings with which a node ingests transferred tables.
const (
	copySlots   = 64 // of a range
	copyWorkers = 4
	copyTable   = 4 << 20
)

// copyOne stops one of the nodes, copies some of its rows into an empty Pebble, and starts
// the node again. It copies as much as a node that joins gets.
func (c *cluster) copyOne(ctx context.Context) (t transfer, err error) {
	last := initialNodes - 1
	stopProcess(c.nodes[last])
	to := filepath.Join(c.dir, "copy")
	defer os.RemoveAll(to)
	if t, err = copyRows(c.data(last), to, 16384*initialNodes/(initialNodes+1)); err != nil {
		return t, fmt.Errorf("copying: %w", err)
	}
	if err := c.start(last); err != nil {
		return t, err
	}
	if err := waitFor(ctx, joinLimit, func() bool { return settledAt(ctx, c.addr(0), initialNodes) }); err != nil {
		return t, err
	}
	return t, c.idle(ctx)
}

// copyRows copies the cells of the first slots: it reads them in order, writes SSTables, and
// has Pebble ingest them, several ranges at once.
func copyRows(from, to string, slots int) (t transfer, err error) {
	source, err := pebble.Open(from, copyOptions(true))
	if err != nil {
		return t, err
	}
	defer source.Close()
	target, err := pebble.Open(to, copyOptions(false))
	if err != nil {
		return t, err
	}
	defer target.Close()
	began, before := time.Now(), cpuTime(os.Getpid())
	var g errgroup.Group
	g.SetLimit(copyWorkers)
	moved := make([]int64, slots/copySlots)
	for i := range moved {
		g.Go(func() (err error) {
			moved[i], err = copyRange(source, target, filepath.Join(to, fmt.Sprint("range", i)), slotStart(i*copySlots), slotStart((i+1)*copySlots))
			return err
		})
	}
	err = g.Wait()
	t.took, t.used = time.Since(began), cpuTime(os.Getpid())-before
	for _, n := range moved {
		t.bytes += n
	}
	return t, err
}

// slotStart is where the rows of a slot begin in a node's store.
func slotStart(slot int) []byte { return []byte{'c', byte(slot >> 8), byte(slot)} }

func copyOptions(readOnly bool) *pebble.Options {
	o := &pebble.Options{ReadOnly: readOnly, FormatMajorVersion: pebble.FormatValueSeparation, Logger: quietLogger{}}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy, o.Levels[i].BlockSize, o.Levels[i].IndexBlockSize = bloom.FilterPolicy(10), 16<<10, 256<<10
	}
	o.EnsureDefaults()
	return o
}

type quietLogger struct{}

func (quietLogger) Infof(string, ...any)  {}
func (quietLogger) Errorf(string, ...any) {}
func (quietLogger) Fatalf(format string, args ...any) {
	panic(fmt.Sprintf(format, args...))
}

func copyRange(source, target *pebble.DB, path string, from, to []byte) (moved int64, err error) {
	it, err := source.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return 0, err
	}
	defer it.Close()
	for more := it.First(); more; {
		f, err := vfs.Default.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return moved, err
		}
		w := sstable.NewWriter(objstorageprovider.NewFileWritable(f), copyOptions(false).MakeWriterOptions(0, target.TableFormat()))
		size := int64(0)
		for ; more && size < copyTable; more = it.Next() {
			if err := w.Set(it.Key(), it.Value()); err != nil {
				return moved, err
			}
			size += int64(len(it.Key()) + len(it.Value()))
		}
		if err := w.Close(); err != nil {
			return moved, err
		}
		if err := target.Ingest(context.Background(), []string{path}); err != nil {
			return moved, err
		}
		moved += size
	}
	return moved, it.Error()
}
