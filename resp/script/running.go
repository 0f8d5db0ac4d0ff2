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
var errTimeout = command.Fault(fmt.Sprintf("ERR the script has run for more than %v, and was ended: nothing that it did is kept", maxScript))

// running is a script or function in execution. A script among others of its pipeline has none: it is over long before
// it could be busy. So the methods accept nil.
type running struct {
	*program
	args            [][]byte // the client's command
	began, deadline time.Time
	wrote, killed   atomic.Bool
	// activeSince is when it last began to run, as the time since began; waiting: it waits for its locks, a delegate or its commit.
	activeSince atomic.Int64
}

const waiting = -1

// register records that a program runs, until unregister.
func (s *Runner) register(p *program, args [][]byte) *running {
	now := time.Now()
	r := &running{program: p, args: args, began: now, deadline: now.Add(s.Timeout)}
	r.setActive(false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[r] = true
	return r
}

func (s *Runner) unregister(r *running) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, r)
}

func (r *running) setWrote(wrote bool) {
	if r != nil {
		r.wrote.Store(wrote)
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

// isBusy reports whether the program has run for a threshold. A script that only waits behind a busy one must not be killed with it.
func (r *running) isBusy(threshold time.Duration) bool {
	since := r.activeSince.Load()
	return since != waiting && time.Since(r.began)-time.Duration(since) >= threshold
}

// check returns why the program has to end, or nil.
func (r *running) check(now time.Time) error {
	switch {
	case r == nil:
	case r.killed.Load() && r.function != nil:
		return errKilledFunction
	case r.killed.Load():
		return errKilled
	case now.After(r.deadline):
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

// kill aborts the busy scripts, or the busy functions, that were already running when the
// request came. wanted is the request's age, and busy is busy-reply-threshold.
func (s *Runner) kill(functions bool, wanted time.Duration, busy time.Duration) (what killOutcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.running {
		switch isFunction := r.function != nil; {
		case time.Since(r.began) < wanted:
		case !r.isBusy(busy):
			what = max(what, notBusyYet)
		case isFunction != functions:
			what = max(what, otherKindBusy)
		case r.wrote.Load():
			what = max(what, unkillable)
		default:
			r.killed.Store(true)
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
	var found *running
	for r := range s.running {
		if r.function != nil && (found == nil || r.began.Before(found.began)) {
			found = r
		}
	}
	if found == nil {
		return nil
	}
	age := binary.AppendUvarint(nil, uint64(time.Since(found.began).Milliseconds()))
	return append([][]byte{age, []byte(found.name)}, found.args...)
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
