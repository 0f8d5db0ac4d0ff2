package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/aof"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// Limits of one pipeline.
const (
	maxPipelineCommands = 1024
	maxPipelineBytes    = 1 << 20
)

var (
	errLogFlags = errors.New("an append-only log is replayed whole, into an empty cluster, and has no users: " +
		"--db, --match, --replace, --merge and --users need an RDB file")
	errLogGrows = errors.New("a server is still writing to the log: stop it, restore a copy, or use dynaring copy --follow")
	errNotWrite = errors.New("the cluster has no such write command")
)

// replayLog replays an append-only directory or file.
func (j *job) replayLog(ctx context.Context, path string) error {
	if j.filter.isSet() || j.replace || j.merge || j.users {
		return errLogFlags
	}
	j.report.isLog = true
	var passes [2]*aof.Reader
	for i := range passes {
		r, err := aof.Open(path, rdbfile.Options{})
		if err != nil {
			return err
		}
		defer r.Close()
		passes[i] = r
	}
	if passes[0].Size() != passes[1].Size() {
		return errLogGrows
	}
	if err := j.openLoader(ctx); err != nil {
		return err
	}
	survey, err := surveyLog(ctx, passes[0], j.meter)
	if err != nil {
		return err
	}
	if err := j.checkDatabases(ctx, survey.highestDB, ""); err != nil {
		return err
	}
	if err := j.checkHomes(ctx, survey); err != nil {
		return err
	}
	client := j.target.Client(replyTimeout)
	defer client.Close()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	p := &replayer{job: j, databases: survey.swaps.inverse()}
	if p.writes, err = listWrites(ctx, client); err != nil {
		return j.target.Explain(err)
	}
	p.conn = client.Conn()
	if err := p.checkEmpty(ctx, survey.hasFunctions); err != nil {
		return j.target.Explain(err)
	}
	j.begin(survey.steps)
	if err := p.replay(ctx, passes[1]); err != nil {
		return err
	}
	if survey.cutTail != nil {
		j.report.isCut = true
		j.report.notef("%v; all before that place is replayed", survey.cutTail)
	}
	return nil
}

// checkHomes fails unless this site may write all databases of a log, as a replay cannot leave any out.
func (j *job) checkHomes(ctx context.Context, s *logSurvey) error {
	for db := range math.MaxUint8 + 1 {
		if s.flushesAll && j.loader.CheckDatabase(ctx, db) != nil {
			break
		}
		if !s.flushesAll && !s.written[s.swaps.at(db)] {
			continue
		}
		if err := j.loader.CheckWritable(ctx, db, nil); err != nil {
			return fmt.Errorf("a log is replayed whole, in a site that may write all its databases: %w", err)
		}
	}
	return nil
}

// logSurvey is what the first pass over a log has found.
type logSurvey struct {
	steps        int64 // keys and commands
	highestDB    int
	swaps        permutation  // the effect of all SWAPDB commands
	written      map[int]bool // the databases, by their numbers before the first SWAPDB
	flushesAll   bool
	hasFunctions bool
	cutTail      error
}

func surveyLog(ctx context.Context, r *aof.Reader, meter *progress.Meter) (*logSurvey, error) {
	s := &logSurvey{swaps: permutation{}, written: map[int]bool{}}
	meter.SetTotal(r.Size())
	for ctx.Err() == nil {
		e, err := r.Next()
		switch {
		case err == io.EOF:
			return s, nil
		case errors.Is(err, aof.ErrCutTail):
			s.cutTail = err
			return s, nil
		case err != nil:
			return nil, err
		case e.Record != nil && e.Record.Type == rdbfile.KeyRecord:
			s.steps++
			s.written[s.swaps.at(e.Record.DB)] = true
		}
		s.highestDB = max(s.highestDB, e.DB)
		for _, args := range asClient(e.Commands) {
			s.addCommand(e.DB, args)
		}
		meter.Set(r.Offset())
	}
	return nil, ctx.Err()
}

func (s *logSurvey) addCommand(db int, args [][]byte) {
	s.steps++
	name := commandName(args)
	s.hasFunctions = s.hasFunctions || name == "function"
	dbs := databaseArgs(name, args)
	for _, arg := range dbs {
		s.highestDB = max(s.highestDB, arg.db)
	}
	switch {
	case name == "swapdb" && len(dbs) == 2:
		s.swaps.swap(dbs[0].db, dbs[1].db)
	case name == "flushall":
		s.flushesAll = true
	case name != "function" && name != "script":
		s.written[s.swaps.at(db)] = true
		for _, arg := range dbs {
			s.written[s.swaps.at(arg.db)] = true
		}
	}
}

func asClient(logged [][][]byte) (commands [][][]byte) {
	for _, args := range logged {
		for _, args := range aof.AsClient(args) {
			commands = append(commands, splitByKeys(args)...)
		}
	}
	return commands
}

// maxReplayedKeys bounds the keys of a DEL or MSET, which the cluster would refuse beyond the limits of a transaction.
const maxReplayedKeys = 512

// splitByKeys returns a DEL, UNLINK or MSET of very many keys as several commands.
func splitByKeys(args [][]byte) (commands [][][]byte) {
	if len(args) <= 1+maxReplayedKeys {
		return [][][]byte{args}
	}
	most := maxReplayedKeys
	switch commandName(args) {
	case "del", "unlink":
	case "mset":
		most *= 2
	default:
		return [][][]byte{args}
	}
	for some := range slices.Chunk(args[1:], most) {
		commands = append(commands, slices.Concat(args[:1], some))
	}
	return commands
}

func commandName(args [][]byte) string { return string(bytes.ToLower(args[0])) }

// listWrites returns the commands that a log may hold. A file must not be able to run others,
// such as ACL SETUSER, with the operator's permissions.
func listWrites(ctx context.Context, client *redis.Client) (map[string]bool, error) {
	commands, err := listCommands(ctx, client)
	// Redis logs these too, although COMMAND does not flag them as writes.
	writes := map[string]bool{"function": true, "script": true, "eval": true, "evalsha": true, "xgroup": true, "pfcount": true}
	for _, c := range commands {
		if slices.Contains(c.Flags, "write") && c.Name != "migrate" {
			writes[c.Name] = true
		}
	}
	return writes, err
}

// replayer sends the commands of a log in order, over one connection. It never retries: an INCR
// or a push would count twice. Nobody reads the cluster yet, so transactions need no MULTI.
type replayer struct {
	*job
	conn      *redis.Conn
	writes    map[string]bool
	databases permutation // from a database of the log to that of the cluster, at this point

	selected        int
	pending         [][][]byte // for the selected database
	pendingBytes    int
	loading         bool         // the loader has keys that are not flushed
	postponed       map[int]bool // the databases of the cluster that may have postponed expiries
	fieldsPostponed bool         // those of hash fields may be among them
}

// checkEmpty fails if the cluster has keys, or functions that the log could delete.
func (p *replayer) checkEmpty(ctx context.Context, functionsToo bool) error {
	const notEmpty = "an append-only log is replayed into an empty cluster only"
	for db := 0; ; db++ {
		err := p.selectDatabase(ctx, db)
		if redis.HasErrorPrefix(err, "DB index is out of range") {
			break
		}
		if err != nil && strings.Contains(err.Error(), "cluster mode") {
			return errors.New("this is a port for cluster clients: name the port of a node's --addr")
		}
		if err != nil {
			return err
		}
		if n, err := p.conn.DBSize(ctx).Result(); err != nil {
			return err
		} else if n > 0 {
			return fmt.Errorf("database %d has %s, and %s", db, progress.Count(n, "key"), notEmpty)
		}
	}
	if !functionsToo {
		return nil
	}
	libraries, err := p.conn.Do(ctx, "function", "list").Slice()
	if len(libraries) > 0 {
		return errors.New("the cluster has functions (FUNCTION FLUSH deletes them), and " + notEmpty)
	}
	return err
}

func (p *replayer) selectDatabase(ctx context.Context, db int) error {
	if db == p.selected {
		return nil
	}
	if err := p.conn.Select(ctx, db).Err(); err != nil {
		return err
	}
	p.selected = db
	return nil
}

// forEachPage scans the keys of the selected database.
func (p *replayer) forEachPage(ctx context.Context, visit func(keys []string) error) error {
	for cursor := uint64(0); ; {
		keys, next, err := p.conn.Scan(ctx, cursor, "", maxPipelineCommands).Result()
		if err == nil {
			err = visit(keys)
		}
		if cursor = next; err != nil || cursor == 0 {
			return err
		}
	}
}

func (p *replayer) replay(ctx context.Context, r *aof.Reader) error {
	p.postponed = map[int]bool{}
	for {
		e, err := r.Next()
		switch {
		case err == io.EOF || errors.Is(err, aof.ErrCutTail):
			return p.finish(ctx)
		case err != nil:
		case e.Record != nil:
			err = p.loadRecord(ctx, *e.Record, r)
		}
		commands := asClient(e.Commands)
		for i := 0; i < len(commands) && err == nil; i++ {
			err = p.queueCommand(ctx, e.DB, commands[i])
		}
		if err != nil {
			return err
		}
	}
}

func (p *replayer) loadRecord(ctx context.Context, record rdbfile.Record, r *aof.Reader) error {
	if err := p.sendPending(ctx); err != nil {
		return err
	}
	record.DB, p.loading = p.databases.at(record.DB), true
	if record.Expiry != 0 {
		record.Expiry, p.postponed[record.DB] = postponeTime(record.Expiry, postponement), true
	}
	if record.Unsupported == nil {
		record.Payload = p.postponePayload(record.DB, record.Payload)
	}
	return p.loader.LoadRecord(ctx, &record, p.postponePieces(record.DB, r.Pieces()))
}

func (p *replayer) awaitLoader(ctx context.Context) error {
	if !p.loading {
		return nil
	}
	p.loading = false
	return p.loader.Flush(ctx)
}

func (p *replayer) queueCommand(ctx context.Context, logDB int, args [][]byte) error {
	if err := p.awaitLoader(ctx); err != nil {
		return err
	}
	name, db := commandName(args), p.databases.at(logDB)
	dbs := databaseArgs(name, args)
	switch {
	case name == "swapdb" && len(dbs) == 2:
		p.databases.swap(dbs[0].db, dbs[1].db)
		p.countCommand(db, args, nil)
		return nil
	case name == "trimslots":
		return p.trimSlots(ctx, db, args)
	case !p.writes[name]:
		p.countCommand(db, args, errNotWrite)
		return nil
	case name == "flushall":
		p.report.notef("the log has a FLUSHALL, which deletes the keys before it")
	}
	for _, arg := range dbs {
		target := p.databases.at(arg.db)
		args[arg.at], p.postponed[target] = fmt.Append(nil, target), true
	}
	if postponeExpiry(name, args) {
		p.postponed[db], p.fieldsPostponed = true, p.fieldsPostponed || expiresFields(name)
	}
	if name == "restore" && len(args) > 3 {
		args[3] = p.postponePayload(db, args[3])
	}
	if p.dryRun {
		p.countCommand(db, args, nil)
		return nil
	}
	if db != p.selected || len(p.pending) >= maxPipelineCommands || p.pendingBytes >= maxPipelineBytes {
		if err := p.sendPending(ctx); err != nil {
			return err
		}
	}
	p.pending = append(p.pending, args)
	for _, arg := range args {
		p.pendingBytes += len(arg)
	}
	return p.target.Explain(p.selectDatabase(ctx, db))
}

func (p *replayer) sendPending(ctx context.Context) error {
	if len(p.pending) == 0 {
		return nil
	}
	pipe := p.conn.Pipeline()
	for _, args := range p.pending {
		words := make([]any, len(args))
		for i := range args {
			words[i] = args[i]
		}
		pipe.Do(ctx, words...)
	}
	replies, err := pipe.Exec(ctx)
	if _, isReply := errors.AsType[redis.Error](err); err != nil && !isReply {
		return p.target.Explain(err)
	}
	for i, reply := range replies {
		switch err := reply.Err(); {
		case err == nil || err == redis.Nil:
			p.countCommand(p.selected, p.pending[i], nil)
		case loader.IsRefusal(err):
			p.countCommand(p.selected, p.pending[i], err)
		default:
			return p.target.Explain(err)
		}
	}
	p.pending, p.pendingBytes = p.pending[:0], 0
	return nil
}

// countCommand names a failed command with its key, which as a rule is its first argument.
func (p *replayer) countCommand(db int, args [][]byte, err error) {
	p.meter.Add(1)
	if err == nil {
		p.report.commands++
		return
	}
	p.report.failedCommands++
	what := progress.Quote(bytes.ToUpper(args[0]))
	switch name := commandName(args); {
	case name == "xgroup" && len(args) > 2:
		what += " on " + progress.Quote(args[2])
	case name != "auth" && len(args) > 1:
		what += " on " + progress.Quote(args[1])
	}
	p.meter.Printf("not replayed: %s in database %d: %v", what, db, err)
}

func (p *replayer) finish(ctx context.Context) error {
	if err := errors.Join(p.awaitLoader(ctx), p.sendPending(ctx)); err != nil || p.dryRun {
		return err
	}
	for db := range p.postponed {
		err := p.selectDatabase(ctx, db)
		if err == nil {
			p.meter.Begin(fmt.Sprintf("setting the expiries of database %d", db), progress.Keys)
			err = p.reinstateExpiries(ctx)
		}
		if err != nil {
			return p.target.Explain(err)
		}
	}
	return nil
}
