package gray

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Grace is how long after a fault has begun the clients may get errors.
const Grace = 3 * time.Second

// RevocationLine is in the log of a node that has revoked the epoch of another. Without a fault, that is a false alarm.
const RevocationLine = "revoking the epoch"

// SlowLine is in the log of a node that leads no slot because it is slow. Under overload or a quota, that is a false alarm too.
const SlowLine = "this node answers much more slowly"

// sickPause keeps the clients of the sick node from taking the processors that all nodes of a test share.
const sickPause = 20 * time.Millisecond

// Conn sends a pipeline to one node, and returns the reply to its last command, or the first error.
type Conn func(commands ...[]string) (any, error)

// Load is clients that run every kind of command on the same keys, at all nodes.
type Load struct {
	Healthy, Sick []Conn
	Keys          int
	Value         string        // of a SET
	Pause         time.Duration // after each request
	Window        time.Duration // for how long the requests count, after Grace
	// OwnKeys gives each client its own keys for the updates that commit in one phase. Those of transactions stay shared.
	OwnKeys bool
	// Racers only increment a few counters, so that two leaders of a slot would meet. They count only for duplicates.
	Racers []Conn
}

// requests are pipelines. In each, # and % stand for random numbers, $ for the value, and @ for the key's client.
var requests = []string{
	"SET s# $", "GET s#", "INCR n#@", "HSET h#@ f% 1", "DEL d#@", "MSET d# 1 d% 2", "MGET d# d%", "XADD x#@ MAXLEN 10 * f v",
	"MULTI; INCR m#; INCR m%; EXEC", "RPUSH q#@ job; BLPOP q#@ 2", "PUBLISH news #", "SCAN 0 COUNT 5", "SETRANGE cold#@ 0 x",
	"EVAL redis.call('decr',KEYS[1])return(redis.call('incr',KEYS[2])) 2 m# m%",
}

// request is what a client has sent, and what it has got.
type request struct {
	line  string
	sick  bool // it was sent to the sick node
	racer bool
	began time.Time
	took  time.Duration
	reply any
	err   error
}

// record runs the clients for a second, and then while during runs. It calls that function's result once the clients of
// the healthy nodes have stopped.
func (l Load) record(during func() (end func())) []request {
	var stop atomic.Bool
	var healthy, sick sync.WaitGroup
	byClient := make([][]request, len(l.Healthy)+len(l.Sick))
	for number, conn := range slices.Concat(l.Healthy, l.Sick) {
		group, pause := &healthy, l.Pause
		if number >= len(l.Healthy) {
			group, pause = &sick, max(pause, sickPause)
		}
		group.Go(func() {
			for rng := rand.New(rand.NewPCG(1, uint64(number))); !stop.Load(); time.Sleep(pause) {
				r := l.sendRequest(conn, number, rng)
				r.sick = group == &sick
				if byClient[number] = append(byClient[number], r); r.err != nil {
					time.Sleep(50 * time.Millisecond)
				}
			}
		})
	}
	byRacer := make([][]request, len(l.Racers))
	for number, conn := range l.Racers {
		sick.Go(func() { byRacer[number] = race(conn, &stop) })
	}
	time.Sleep(time.Second)
	end := during()
	stop.Store(true)
	healthy.Wait()
	end()
	sick.Wait()
	return slices.Concat(append(byClient, byRacer...)...)
}

// race increments the counter whose turn it is, at the same moments as the other racers.
func race(conn Conn, stop *atomic.Bool) (all []request) {
	const counters, turn = 12, 50 * time.Millisecond
	for !stop.Load() {
		next := time.Now().Truncate(turn).Add(turn)
		time.Sleep(time.Until(next))
		r := request{line: fmt.Sprint("INCR race", next.UnixMilli()/turn.Milliseconds()%counters), racer: true, began: next}
		r.reply, r.err = conn(strings.Fields(r.line))
		all = append(all, r)
	}
	return all
}

func (l Load) sendRequest(conn Conn, client int, rng *rand.Rand) request {
	owner := ""
	if l.OwnKeys {
		owner = fmt.Sprint(":", client)
	}
	fill := strings.NewReplacer("#", fmt.Sprint(rng.IntN(l.Keys)), "%", fmt.Sprint(rng.IntN(l.Keys)), "@", owner)
	r := request{line: fill.Replace(requests[rng.IntN(len(requests))]), began: time.Now()}
	var commands [][]string
	for command := range strings.SplitSeq(strings.Replace(r.line, "$", l.Value, 1), ";") {
		commands = append(commands, strings.Fields(command))
	}
	r.reply, r.err = conn(commands...)
	r.took = time.Since(r.began)
	return r
}

// Result is what the clients that are judged have got.
type Result struct {
	Rate           float64  // requests a second within the window
	Errors         []string // of those that began in it
	Slowest        time.Duration
	SlowestRequest string
	Twice          int // numbers that INCR has given to two clients, of any nodes and at any time
	Raced          int // numbers that the racers have got after Grace
}

// summarize returns the result of a fault that has begun at some time.
func (l Load) summarize(all []request, fault time.Time, isJudged func(request) bool) (r Result) {
	numbers := map[string]bool{}
	for _, q := range all {
		if given := fmt.Sprint(q.line, "=", q.reply); q.err == nil && strings.HasPrefix(q.line, "INCR") {
			if numbers[given] {
				r.Twice++
			}
			numbers[given] = true
			if q.racer && q.began.Sub(fault) > Grace {
				r.Raced++
			}
		}
		if q.racer || !isJudged(q) {
			continue
		}
		text := fmt.Sprintf("%s, sent %v after the fault (to the sick node: %v)", q.line, q.began.Sub(fault).Round(time.Millisecond), q.sick)
		if q.took > r.Slowest {
			r.Slowest, r.SlowestRequest = q.took, text
		}
		if q.err == nil {
			r.Rate += 1 / l.Window.Seconds()
		} else {
			r.Errors = append(r.Errors, fmt.Sprintf("%s, after %v: %v", text, q.took.Round(time.Millisecond), q.err))
		}
	}
	return r
}

// Run runs the clients, and begins a lasting fault once they are at work. It ends the fault after the window, and
// judges the clients of the healthy nodes.
func (l Load) Run(begin func() (end func())) Result {
	var fault time.Time
	all := l.record(func() func() {
		end := begin()
		fault = time.Now()
		time.Sleep(Grace + l.Window)
		return end
	})
	return l.summarize(all, fault, func(q request) bool {
		at := q.began.Sub(fault) - Grace
		return !q.sick && at > 0 && at < l.Window
	})
}

// Check returns an error if the result is worse than the one with the node dead.
func (r Result) Check(dead Result) error {
	switch {
	case len(r.Errors) > 0:
		return fmt.Errorf("%d errors at healthy nodes, such as %s", len(r.Errors), strings.Join(r.Errors[:min(3, len(r.Errors))], "; "))
	case dead.Rate == 0 || r.Rate < dead.Rate/2:
		return fmt.Errorf("%.0f requests a second, and %.0f with the node dead; the slowest took %v", r.Rate, dead.Rate, r.Slowest)
	}
	return nil
}

// CheckDuplicates returns an error if INCR has given a number twice.
func (r Result) CheckDuplicates() error {
	if r.Raced == 0 {
		return errors.New("no racer has got a number, so duplicates were not judged")
	}
	if r.Twice > 0 {
		return fmt.Errorf("INCR has given %d numbers twice", r.Twice)
	}
	return nil
}

// Flap alternates between cut and heal, beginning with cut, until the result is called. It then leaves all healed.
func Flap(cut, heal func(), down, up time.Duration) (end func()) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	wait := func(d time.Duration) bool {
		select {
		case <-stop:
			return false
		case <-time.After(d):
			return true
		}
	}
	go func() {
		defer close(stopped)
		for again := true; again; {
			cut()
			again = wait(down)
			heal()
			again = again && wait(up)
		}
	}()
	return func() {
		close(stop)
		<-stopped
	}
}
