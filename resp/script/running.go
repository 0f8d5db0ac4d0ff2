package script

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// The scripts and functions that are running: their time limit, SCRIPT KILL and FUNCTION KILL.
//
// Redis answers BUSY to everybody once a script has run for longer than busy-reply-threshold.
// Here only writers to the slots that the script has locked get BUSY. As in Redis, only a busy
// script can be killed, and only if it has not written anything.

// maxScript is how long a script may run before it is aborted.
const maxScript = time.Minute

const (
	errBusyScript     = command.Fault("BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.")
	errBusyFunction   = command.Fault("BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.")
	errNotBusy        = command.Fault("NOTBUSY No scripts in execution right now.")
	errUnkillable     = command.Fault("UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.")
	errKilled         = command.Fault("ERR Script killed by user with SCRIPT KILL.")
	errKilledFunction = command.Fault("ERR Script killed by user with FUNCTION KILL.")
)

// errTimeout answers a script that has run for longer than maxScript.
var errTimeout = command.Fault(fmt.Sprintf("ERR the script has run for more than %v, and was aborted: its writes are discarded", maxScript))

// running is the scripts and functions of a client's batch, from the first of them to the end of the batch. A script that
// shares a transaction runs again if that is given up, and a kill must not fall between the two runs. The scripts of other
// nodes have none: they are over long before they could be busy. So the methods that a job uses accept nil.
type running struct {
	began   time.Time
	timeout time.Duration       // of each job
	job     atomic.Pointer[Job] // that runs, or waits to run; nil: the batch is busy with other commands
	// killed is the first argument of the command that was killed. Each run of a command has a new job, but the same arguments.
	killed atomic.Pointer[[]byte]
	wrote  atomic.Bool
	// activeSince is when the job last began to run, as the time since began; waiting: it waits for its locks, a delegate or its commit.
	activeSince atomic.Int64
	pausedAt    atomic.Int64 // when job last became nil; likewise
}

const (
	waiting = -1
	// maxPause is how long a kill waits for the next script of a batch, whose other commands may take any time.
	maxPause = 5 * time.Second
)

// register records that a client's jobs are about to run, until pause.
func (s *Runner) register(c *dispatch.Caller, jobs []*Job) *running {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.running[c]
	if r == nil {
		r = &running{began: now, timeout: s.Timeout}
		s.running[c], c.HasRunScripts = r, true
	}
	for _, j := range jobs {
		j.running, j.began = r, now
	}
	r.setActive(false)
	r.job.Store(jobs[0])
	return r
}

// EndBatch says that a client's batch runs no more scripts.
func (s *Runner) EndBatch(c *dispatch.Caller) {
	if !c.HasRunScripts {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, c)
	c.HasRunScripts = false
}

// start is called before the first instruction of each run.
func (r *running) start(j *Job) {
	if r != nil {
		r.job.Store(j)
		r.wrote.Store(false)
		r.setActive(true)
	}
}

func (r *running) pause() {
	r.pausedAt.Store(int64(time.Since(r.began)))
	r.job.Store(nil)
}

func (r *running) noteWrite() {
	if r != nil {
		r.wrote.Store(true)
	}
}

func (r *running) setActive(isActive bool) {
	switch {
	case r == nil:
	case isActive:
		r.activeSince.Store(int64(time.Since(r.began)))
	default:
		r.activeSince.Store(waiting)
	}
}

// isBusy reports whether the job has run for a threshold. A script that only waits behind a busy one must not be killed with it.
func (r *running) isBusy(threshold time.Duration) bool {
	since := r.activeSince.Load()
	return since != waiting && time.Since(r.began)-time.Duration(since) >= threshold
}

// check returns why the job has to end, or nil.
func (j *Job) check(now time.Time) error {
	if j.running == nil {
		return nil
	}
	switch isKilled := j.running.killed.Load() == &j.Args[0]; {
	case isKilled && j.function != nil:
		return errKilledFunction
	case isKilled:
		return errKilled
	case now.Sub(j.began) > j.running.timeout:
		return errTimeout
	}
	return nil
}

// killOutcome is a node's answer to SCRIPT KILL or FUNCTION KILL. The highest answer of all
// nodes decides the reply. The values are part of the peer protocol.
type killOutcome int64

const (
	noneRunning   killOutcome = iota // nothing that was running when the request came still runs
	otherKindBusy                    // a function is busy where a script was to be killed, or the reverse
	notBusyYet                       // one runs, but is not busy yet
	unkillable                       // it has written
	killed
)

// kill aborts the busy scripts, or the busy functions, of the batches that had begun a script when the
// request came. wanted is the request's age, and busy is busy-reply-threshold.
func (s *Runner) kill(functions bool, wanted time.Duration, busy time.Duration) (what killOutcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.running {
		switch j, age := r.job.Load(), time.Since(r.began); {
		case age < wanted:
		case j == nil && age-time.Duration(r.pausedAt.Load()) > maxPause:
		case j == nil || !r.isBusy(busy):
			what = max(what, notBusyYet)
		case (j.function != nil) != functions:
			what = max(what, otherKindBusy)
		case r.wrote.Load():
			what = max(what, unkillable)
		default:
			r.killed.Store(&j.Args[0])
			what = killed
		}
	}
	return what
}

// pollRunning is how often SCRIPT KILL checks whether a script has become busy.
const pollRunning = 20 * time.Millisecond

// killRunning is SCRIPT KILL and FUNCTION KILL. It answers once a script is busy or has ended,
// like Redis, which reads no command before that.
func (s *Runner) killRunning(c *dispatch.Caller, functions bool) any {
	s.EndBatch(c) // it must not wait for its own batch
	for came := time.Now(); ; time.Sleep(pollRunning) {
		message := broadcast.AppendNumber([]byte{broadcast.KillScripts}, time.Since(came).Microseconds())
		if functions {
			message[0] = broadcast.KillFunctions
		}
		what := killOutcome(0)
		c.AskNodes(s, message, func(parts [][]byte) {
			if len(parts) == 1 {
				what = max(what, killOutcome(broadcast.Number(parts[0])))
			}
		})
		switch {
		case what == killed:
			return proto.OK
		case what == unkillable:
			return errUnkillable
		case what == noneRunning:
			return errNotBusy
		case what == otherKindBusy && functions:
			return errBusyScript
		case what == otherKindBusy:
			return errBusyFunction
		case c.Context.Err() != nil:
			return c.Context.Err()
		}
	}
}

// longestFunction returns the function that has been running for the longest time, as the parts
// of a broadcast answer: its age, its name, and the command. It returns nothing if no function
// runs.
func (s *Runner) longestFunction() (parts [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found *Job
	for _, r := range s.running {
		if j := r.job.Load(); j != nil && j.function != nil && (found == nil || j.began.Before(found.began)) {
			found = j
		}
	}
	if found == nil {
		return nil
	}
	age := binary.AppendUvarint(nil, uint64(time.Since(found.began).Milliseconds()))
	return append([][]byte{age, []byte(found.name)}, found.Args...)
}

// runningFunction is what FUNCTION STATS shows of the function that has been running for the
// longest time.
func (s *Runner) runningFunction(c *dispatch.Caller) any {
	var found [][]byte
	c.AskNodes(s, []byte{broadcast.RunningFunction}, func(parts [][]byte) {
		if len(parts) > 2 && (found == nil || broadcast.Number(parts[0]) > broadcast.Number(found[0])) {
			found = parts
		}
	})
	if found == nil {
		return nil
	}
	return proto.Map{"name", found[1], "command", found[2:], "duration_ms", broadcast.Number(found[0])}
}
