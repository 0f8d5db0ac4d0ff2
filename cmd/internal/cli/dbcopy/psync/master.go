package psync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// ackInterval is the time between two ACKs. The first one starts the stream after a diskless
// transfer.
const ackInterval = 250 * time.Millisecond

// master is the server that has a shard of the source, or all of it, across failovers. It receives
// the replication stream into its spool.
type master struct {
	source endpoint.Endpoint
	slots  string
	spool  *spool
	status *job.Status
	lease  *job.Lease // nil unless the job follows

	upstream endpoint.Upstream // of a source that is, or has become, a replica

	received     atomic.Int64 // the offset up to which the stream is spooled
	shuttingDown atomic.Bool

	mu     sync.Mutex
	shard  endpoint.Shard
	client *redis.Client // for ordinary commands
	link   *link
	replID string
}

func newMaster(j *job.Job, source endpoint.Endpoint, shard endpoint.Shard) *master {
	return &master{
		source: source, slots: shard.Slots, spool: newSpool(j.SpoolDir), status: j.Status, lease: j.Lease,
		shard: shard, client: shard.Client(endpoint.ReplyTimeout),
	}
}

// current returns the server's client and link, and the ID of the history that the offsets count.
func (m *master) current() (*redis.Client, *link, string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.client, m.link, m.replID
}

func (m *master) target() connect.Target {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.shard.Target
}

func (m *master) String() string { return m.target().Addr() }

// interrupt closes the connections.
func (m *master) interrupt() {
	client, link, _ := m.current()
	client.Close()
	m.upstream.Close()
	if link != nil {
		link.close()
	}
}

func (m *master) close() {
	m.interrupt()
	m.spool.close()
}

// connect opens a link to shard, and asks for the stream after an offset. With replID "", it asks
// for a snapshot.
func (m *master) connect(ctx context.Context, shard endpoint.Shard, replID string, offset int64) error {
	l, err := dialLink(ctx, shard.Target)
	if err != nil {
		return err
	}
	reply, err := l.requestSync(replID, offset)
	if err == nil && reply.full && replID != "" {
		err = resyncError{"the source cannot continue its stream"}
	}
	if err != nil {
		l.close()
		return err
	}
	if reply.full {
		offset = reply.offset
	}
	if reply.replID != "" {
		replID = reply.replID
	}
	m.received.Store(offset)
	m.mu.Lock()
	defer m.mu.Unlock()
	if shard.Addr() != m.shard.Addr() {
		m.client.Close()
		m.client = shard.Client(endpoint.ReplyTimeout)
	}
	m.shard, m.link, m.replID = shard, l, replID
	return nil
}

// resume continues the stream after offset from, if the server's history includes offset seen.
// It asks INFO first, because a PSYNC that fails costs the master a snapshot.
func (m *master) resume(ctx context.Context, shard endpoint.Shard, replID string, from, seen int64) error {
	client := shard.Client(endpoint.ReplyTimeout)
	defer client.Close()
	text, err := client.Info(ctx).Result()
	if err != nil {
		return err
	}
	info := endpoint.ParseInfo(text)
	if err := cmp.Or(checkMinReplicas(info), checkHistory(info, replID, from, seen)); err != nil {
		return err
	}
	processes, err := shard.Processes(ctx, info)
	if err != nil {
		return err
	}
	if err := m.connect(ctx, shard, replID, from); err != nil {
		return err
	}
	m.lease.AdmitProcesses(processes)
	return nil
}

func checkHistory(info endpoint.Info, replID string, from, seen int64) error {
	inherited := replID == info["master_replid2"]
	switch {
	case inherited && info.Int("second_repl_offset") <= seen:
		return resyncError{"the source has lost its last writes in a failover or restart"}
	case !inherited && replID != historyID(info):
		return resyncError{"the source has restarted, or has dropped its replication backlog"}
	case info.Int("repl_backlog_active") == 0 || info.Int("repl_backlog_first_byte_offset") > from+1:
		return resyncError{"the writes since are no longer in the source's backlog (repl-backlog-size)"}
	}
	return nil
}

// historyID returns the replication ID. Before Redis 4, that is the run ID.
func historyID(info endpoint.Info) string {
	if id, ok := info["master_replid"]; ok {
		return id
	}
	return info["run_id"]
}

// receive spools the stream, through lost connections and failovers, until ctx ends or the stream
// cannot be continued.
func (m *master) receive(ctx context.Context) error {
	for {
		err := m.receiveFromLink(ctx)
		if ctx.Err() != nil || !endpoint.IsTransient(err) {
			return errors.Join(ctx.Err(), err)
		}
		m.status.Notef("lost the connection to the source at %s: trying again", m)
		if err := retry(ctx, func() error { return m.reconnect(ctx) }); err != nil {
			return err
		}
		m.status.Notef("connected to the source at %s: going on by partial resync", m)
	}
}

func (m *master) receiveFromLink(ctx context.Context) error {
	_, l, _ := m.current()
	ctx, stop := context.WithCancel(ctx)
	context.AfterFunc(ctx, l.close)
	var acks sync.WaitGroup
	defer acks.Wait()
	defer stop()
	acks.Go(func() {
		for l.send("REPLCONF", "ACK", strconv.FormatInt(m.offsetToAck(), 10)) == nil && wakeup.Sleep(ctx, ackInterval) == nil {
		}
	})
	if _, err := l.replies.In.WriteTo(countingWriter{m.spool, func(n int64) { m.received.Add(n) }}); err != nil {
		return err
	}
	return io.EOF
}

// offsetToAck is normally 0, which keeps the link alive but satisfies no WAIT: a copy cannot take
// over from the master. Only a master that shuts down is told the truth, because it waits for it.
func (m *master) offsetToAck() int64 {
	if m.shuttingDown.Load() {
		return m.received.Load()
	}
	return 0
}

func (m *master) reconnect(ctx context.Context) error {
	source, err := m.source.Refresh(ctx)
	if err != nil {
		return err
	}
	shards, err := source.Shards(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(shards, func(s endpoint.Shard) bool { return s.Slots == m.slots })
	if i < 0 {
		return errSlotsMoved
	}
	_, _, replID := m.current()
	m.shuttingDown.Store(false)
	return m.resume(ctx, shards[i], replID, m.received.Load(), m.received.Load())
}

// sample is a master's offset at a time.
type sample struct {
	at     time.Time
	replID string
	offset int64
}

// takeSample asks the master for its offset, and checks that it still has the same slots. Of a
// replica it returns the offset of the master above, which the target has to reach all the same.
func (m *master) takeSample(ctx context.Context) (sample, error) {
	client, link, _ := m.current()
	at := time.Now()
	info, err := readInfo(ctx, client.Pipeline())
	if err != nil {
		return sample{}, err
	}
	if _, ok := info["shutdown_in_milliseconds"]; ok {
		m.shuttingDown.Store(true)
	}
	if m.source.Cluster && info["role"] != "master" {
		link.close() // receive looks for the new master
		return sample{}, errDemoted
	}
	if err := checkMinReplicas(info); err != nil {
		return sample{}, err
	}
	chain, err := m.upstream.Trace(ctx, endpoint.Server{Target: m.target(), Info: info})
	if err != nil {
		return sample{}, err
	}
	return sample{at, historyID(info), chain.Offset()}, m.checkSlots(ctx)
}

// checkMinReplicas refuses a server that has min-replicas-to-write in force, which only then has this
// field in INFO. It would count the copy, whatever the offset of its ACKs, and so take writes with one
// real replica too few. A replica is refused too, because a failover may promote it at any time.
func checkMinReplicas(info endpoint.Info) error {
	if _, set := info["min_slaves_good_slaves"]; set {
		return UnavailableError{"the source has min-replicas-to-write, and would count the copy as a replica"}
	}
	return nil
}

// errDemoted passes when the link is connected to the new master.
var errDemoted = fmt.Errorf("the master has become a replica: %w", io.EOF)

func readInfo(ctx context.Context, p redis.Pipeliner) (endpoint.Info, error) {
	server, replication := p.Info(ctx, "server"), p.Info(ctx, "replication")
	_, err := p.Exec(ctx)
	return endpoint.ParseInfo(server.Val() + replication.Val()), err
}

// checkSlots detects a slot migration. A migrating key is deleted in one stream and restored in
// another, and nothing orders the two.
func (m *master) checkSlots(ctx context.Context) error {
	if !m.source.Cluster {
		return nil
	}
	client, _, _ := m.current()
	nodes, err := client.ClusterNodes(ctx).Result()
	if err != nil {
		return err
	}
	switch slots, isMaster := ownSlots(nodes); {
	case !isMaster:
		return errDemoted
	case slots != m.slots:
		return errSlotsMoved
	}
	return nil
}

// ownSlots returns the slots of the node that has answered CLUSTER NODES, written as in
// [endpoint.Shard], followed by any that it imports or exports.
func ownSlots(nodes string) (slots string, isMaster bool) {
	const flagsField, firstSlotField = 2, 8
	for line := range strings.Lines(nodes) {
		fields := strings.Fields(line)
		if len(fields) < firstSlotField || !strings.HasPrefix(fields[flagsField], "myself,master") {
			continue
		}
		ranges := fields[firstSlotField:]
		for i, r := range ranges {
			if !strings.Contains(r, "-") {
				ranges[i] = r + "-" + r
			}
		}
		return strings.Join(ranges, " "), true
	}
	return "", false
}

// countingWriter reports how much has been written.
type countingWriter struct {
	w     io.Writer
	count func(int64)
}

func (c countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.count(int64(n))
	return n, err
}
