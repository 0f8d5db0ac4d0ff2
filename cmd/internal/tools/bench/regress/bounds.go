package regress

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// workLimit is how long the clients of this file wait for their replies.
const workLimit = 5 * time.Second

// slowScript works for 50 ms, and then writes its key.
const slowScript = "(function(began)repeat(type)(began)until(os.clock()-began>0.05)end)(os.clock())return(redis.call('incr',KEYS[1]))"

// pipelines shows what other clients feel of slow pipelines.
func pipelines() scenario {
	return scenario{name: "pipelines", nodes: 3, steps: []step{
		{
			name: "slow scripts and a shared key", clients: spread(1, numbered(8, "EVAL "+slowScript+" 1 report&; INCR shared;")), times: 4,
			rivals: []client{{1, "INCR shared"}}, pause: 10 * time.Millisecond,
		},
		{name: "SCRIPT KILL", prepare: "CONFIG SET busy-reply-threshold 1000", work: killPipelinedScript},
	}}
}

// killPipelinedScript times how long it takes to end an endless script that follows some quick ones.
func killPipelinedScript(ctx context.Context, c *system.Cluster) (o outcome) {
	sender, operator := load.PatientClient(c.Addr(0)), load.PatientClient(c.Addr(0))
	defer sender.Close()
	defer operator.Close()
	pipeline := sender.Pipeline()
	for range 4 {
		pipeline.Eval(ctx, "return redis.call('INCR', KEYS[1])", []string{"runs"})
		pipeline.Incr(ctx, "total")
	}
	endless, ended := pipeline.Eval(ctx, "while true do end", []string{"endless"}), make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = pipeline.Exec(ctx) // each reply has its error
	}()
	time.Sleep(100 * time.Millisecond)
	began := time.Now()
	err := operator.ScriptKill(ctx).Err()
	if err != nil { // that is a failure, but the step has to end
		_ = system.WaitFor(ctx, workLimit, func() bool { return operator.ScriptKill(ctx).Err() == nil })
	}
	if <-ended; !strings.Contains(fmt.Sprint(endless.Err()), "killed") {
		err = errors.Join(err, fmt.Errorf("the script was not killed: %w", endless.Err()))
	}
	o.add(began, err)
	return o
}

// slowReaders has a cluster of its own, as its figure is the peak memory.
func slowReaders() scenario {
	page := "SET page " + strings.Repeat("$", 4000)
	return scenario{name: "slow-readers", nodes: 3, flags: "--cache 128MiB", steps: []step{
		{name: "pipelined scripts", prepare: page, work: readNoReplies, leavesWorkUndone: true},
	}}
}

// readNoReplies has clients pipeline scripts with large replies, and hang up a while later.
func readNoReplies(ctx context.Context, c *system.Cluster) (o outcome) {
	const readers, stay = 40, 2 * time.Second
	for i := range readers {
		began := time.Now()
		conn, err := sendInline(ctx, c.Addr(0), strings.Repeat(fmt.Sprintf("EVAL \"return redis.call('GET', KEYS[1])\" 1 page\r\nINCR views%d\r\n", i), 100))
		if o.add(began, err); err == nil {
			defer conn.Close()
		}
		time.Sleep(stay / readers)
	}
	time.Sleep(stay)
	slices.Sort(o.times)
	return o
}

// sendInline sends inline commands on a new connection.
func sendInline(ctx context.Context, addr, commands string) (net.Conn, error) {
	conn, err := load.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(conn, commands); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func workers() scenario {
	return scenario{name: "workers", nodes: 3, steps: []step{{name: "BLMOVE without a hash tag", work: serveBlockedWorkers}}}
}

// serveBlockedWorkers pushes a job for each of many blocked workers, and times how long each waits for it.
func serveBlockedWorkers(ctx context.Context, c *system.Cluster) (o outcome) {
	const count = 500
	var blocked []net.Conn
	var err error
	for i := 0; i < count && err == nil; i++ {
		var conn net.Conn
		if conn, err = sendInline(ctx, c.Addr(i%c.Members), fmt.Sprintf("BLMOVE todo worker%d RIGHT LEFT 0\r\n", i)); err == nil {
			defer conn.Close()
			blocked = append(blocked, conn)
		}
	}
	if err == nil {
		err = system.WaitFor(ctx, time.Minute, func() bool {
			n, _ := c.SumOfInfo(ctx, "blocked_clients")
			return n == count
		})
	}
	producer, began := load.PatientClient(c.Addr(0)), time.Now()
	defer producer.Close()
	if err = errors.Join(err, producer.LPush(ctx, "todo", slices.Repeat([]any{"job"}, count)...).Err()); err != nil {
		o.add(began, err)
		return o
	}
	for _, conn := range blocked {
		o.add(began, readJob(conn, began.Add(workLimit)))
	}
	return o
}

func readJob(conn net.Conn, deadline time.Time) error {
	if err := conn.SetReadDeadline(deadline); err != nil {
		return err
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err == nil && line != "$3\r\n" {
		return fmt.Errorf("BLMOVE: %q", line)
	}
	return err
}

// upgrade restarts a node of a mixed cluster under hot transactions. The slowest SET at the others shows a stall.
func upgrade() scenario {
	return scenario{name: "fault-upgrade", nodes: 3, mixed: true, steps: []step{{
		name: "SETs beside hot transactions", clients: spread(2, "SET s? x"), times: 500, pause: 10 * time.Millisecond,
		rivals: slices.Repeat(spread(2, "MULTI; INCR left!; INCR right!; EXEC"), 8), fault: rollBackAndUpgrade, endsNode: true,
	}}}
}

// rollBackAndUpgrade restarts the last node with each program in turn, twice.
func rollBackAndUpgrade(ctx context.Context, c *system.Cluster) error {
	const node, runsFor = 2, 500 * time.Millisecond
	client := load.PatientClient(c.Addr(node))
	defer client.Close()
	for _, start := range slices.Repeat([]func(*system.Cluster, int) error{startOldProgram, (*system.Cluster).Start}, 2) {
		c.Nodes[node].Stop()
		if err := start(c, node); err != nil {
			return err
		}
		if err := system.WaitFor(ctx, system.StartLimit, func() bool { return errors.Is(client.Get(ctx, "absent").Err(), redis.Nil) }); err != nil {
			return err
		}
		time.Sleep(runsFor)
	}
	return nil
}

// startOldProgram starts a node with the program that the cluster's own is compared with.
func startOldProgram(c *system.Cluster, node int) error {
	return c.StartProgram(node, c.Beside[0])
}
