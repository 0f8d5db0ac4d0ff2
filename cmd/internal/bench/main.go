package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"
)

// Defaults of a run.
const (
	defaultRounds  = 5
	defaultClients = 50
	defaultSeconds = 3.0
)

type options struct {
	binary       string
	rounds       int
	clients      int
	seconds      float64
	markdown     bool
	only         string
	refill       bool
	fill         int
	log          string
	routes       bool
	collections  bool
	lists        bool
	scores       bool
	tls          bool
	streams      bool
	passed       int
	scripts      bool
	calls        int
	rename       int
	transactions bool
	replies      int
	figures      time.Duration
	charts       string
	join         int
	idle         int
	space        int
	backup       int
	port         int
	dir          string // for data and logs; it is gone in the end
}

func main() {
	var o options
	flag.StringVar(&o.binary, "binary", "bin/dynaring", "the dynaring binary to measure")
	flag.IntVar(&o.rounds, "rounds", defaultRounds, "rounds; figures are medians over them")
	flag.IntVar(&o.clients, "clients", defaultClients, "connections of the load")
	flag.Float64Var(&o.seconds, "seconds", defaultSeconds, "length of one measurement")
	flag.BoolVar(&o.markdown, "markdown", false, "print the tables as Markdown")
	flag.StringVar(&o.only, "only", "", "measure only the systems whose name contains this ("+referenceName+" always runs); with -collections and -passed: only such requests")
	flag.BoolVar(&o.refill, "refill", false, "measure instead what clients feel while a wiped node is refilled")
	flag.BoolVar(&o.routes, "routes", false, "measure instead requests through a random node, and through clients that know the owners")
	flag.BoolVar(&o.collections, "collections", false, "measure instead hashes and sets, compared with strings, and large ones compared with small ones")
	flag.BoolVar(&o.lists, "lists", false, "measure instead lists, compared with strings")
	flag.BoolVar(&o.scores, "scores", false, "measure instead sorted sets, compared with strings")
	flag.BoolVar(&o.streams, "streams", false, "measure instead streams, compared with strings")
	flag.BoolVar(&o.tls, "tls", false, "measure instead GET and SET over TLS, compared with plain connections")
	flag.IntVar(&o.passed, "passed", 0, "measure instead queues and a stream that so many elements have passed, compared with new ones")
	flag.BoolVar(&o.scripts, "scripts", false, "measure instead scripts, compared with the same commands alone, and workers that take jobs from a queue by a script")
	flag.IntVar(&o.calls, "calls", 0, "measure instead scripts and MULTIs of up to so many calls, and the bulk operations of BullMQ and Bull")
	flag.IntVar(&o.rename, "rename", 0, "measure instead RENAME and its like of collections with so many elements, and what other clients feel")
	flag.IntVar(&o.replies, "replies", 0, "measure instead replies of so many elements, compared with a tenth of that: time and memory")
	flag.BoolVar(&o.transactions, "transactions", false, "measure instead how long transactions take, compared with INCR, among three nodes and among five")
	flag.DurationVar(&o.figures, "figures", 0, "draw instead how long requests take over such a time, with durability always and one")
	flag.StringVar(&o.charts, "charts", ".", "with -figures: the folder that gets the charts")
	flag.IntVar(&o.fill, "fill", 0, "measure instead how steadily empty clusters take so many new keys")
	flag.IntVar(&o.join, "join", 0, "measure instead how fast a node joins three that hold so many MB (less where the disk has no room for it)")
	flag.IntVar(&o.idle, "idle", 0, "measure instead how many cores the nodes take for so many idle workers in blocking commands")
	flag.IntVar(&o.space, "space", 0, "measure instead how soon disk space comes back after so many MiB were deleted, trimmed or have expired")
	flag.IntVar(&o.backup, "backup", 0, "measure instead backup and restore of so many keys, compared with redis-cli --pipe: time, memory, and what clients feel")
	flag.IntVar(&o.port, "port", joinPort, "with -backup, -idle, -space, -join, -scripts and -transactions: the first of 50 ports to use")
	flag.StringVar(&o.log, "log", "", "with -fill: write the nodes' logs to this file")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	var err error
	if o.dir, err = os.MkdirTemp("", "dynaring-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(o.dir)
	switch {
	case o.refill:
		return refill(ctx, o)
	case o.routes:
		return compareRoutes(ctx, o)
	case o.collections:
		return compareCollections(ctx, o)
	case o.lists:
		return compareLists(ctx, o)
	case o.scores:
		return compareScores(ctx, o)
	case o.streams:
		return compareStreams(ctx, o)
	case o.tls:
		return compareTLS(ctx, o)
	case o.passed > 0:
		return compareChurned(ctx, o)
	case o.scripts:
		return compareScripts(ctx, o)
	case o.calls > 0:
		return compareLongScripts(ctx, o)
	case o.rename > 0:
		return compareRenames(ctx, o)
	case o.replies > 0:
		return compareReplies(ctx, o)
	case o.transactions:
		return compareTransactions(ctx, o)
	case o.figures > 0:
		return drawFigures(ctx, o)
	case o.fill > 0:
		return fillEmpty(ctx, o)
	case o.idle > 0:
		return measureIdle(ctx, o)
	case o.space > 0:
		return measureSpace(ctx, o)
	case o.backup > 0:
		return measureBackup(ctx, o)
	case o.join > 0:
		return joinNodes(ctx, o)
	}
	return compare(ctx, o)
}
