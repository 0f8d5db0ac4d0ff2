package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// transactionsKeys is how many keys of each name there are: few, so that their slots soon have a leader.
const transactionsKeys = 20

func init() {
	requests["one INCR"] = request{"INCR n:#", transactionsKeys}
	requests["a transfer in one slot"] = request{"MULTI ; DECRBY {a}x:# 1 ; INCRBY {a}y:# 1 ; EXEC", transactionsKeys}
	requests["a transfer between two slots"] = request{"MULTI ; DECRBY x:# 1 ; INCRBY y:# 1 ; EXEC", transactionsKeys}
	requests["MSET of ten keys"] = request{"MSET " + strings.Join(strings.Split("abcdefghij", ""), ":# @ ") + ":# @", transactionsKeys}
}

// compareTransactions has one client interleave the requests, round-robin over the nodes, and
// compares their median latencies.
func compareTransactions(ctx context.Context, o options) error {
	c := &cluster{options: o, port: o.port}
	defer c.stop()
	err := c.bootstrap(ctx)
	names := []string{"one INCR", "a transfer in one slot", "a transfer between two slots", "MSET of ten keys"}
	rows := [][]string{{"nodes", "", "p50", "in INCRs"}}
	for _, nodes := range []int{initialNodes, initialNodes + 2} {
		for err == nil && len(c.nodes) < nodes {
			err = c.start(len(c.nodes))
		}
		if err == nil {
			err = waitFor(ctx, time.Minute, func() bool { return settledAt(ctx, c.addr(0), nodes) })
		}
		if err != nil {
			return err
		}
		took := make([]times, len(names))
		warm := int(collectionsQuiet / collectionsSlice / time.Duration(len(names)))
		for round := -warm; round < int(float64(o.rounds)*o.seconds/collectionsSlice.Seconds()); round++ {
			for i, name := range names {
				a, err := respServers{addrs: []string{c.addr((round + warm) % nodes)}, clients: 1}.measure(ctx, load{name, 1}, collectionsSlice)
				if err != nil || a.Failed > 0 {
					return fmt.Errorf("%s: %v %s", name, err, a.Error)
				}
				if round >= 0 {
					took[i] = append(took[i], a.Times...)
				}
			}
		}
		for i, name := range names {
			slices.Sort(took[i])
			p50 := took[i].at(0.5)
			rows = append(rows, []string{fmt.Sprint(nodes), name, p50.Round(time.Microsecond).String(), fmt.Sprintf("%.2f", p50.Seconds()/took[0].at(0.5).Seconds())})
		}
	}
	printTable(os.Stdout, rows, o.markdown)
	return nil
}
