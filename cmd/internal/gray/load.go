package gray

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Grace is how long after a fault has begun the clients may get errors.
const Grace = 3 * time.Second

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
}

// requests are pipelines. In each, # and % stand for random numbers, and $ for the value.
var requests = []string{
	"SET s# $", "GET s#", "INCR n#", "HSET h# f% 1", "DEL d#", "MSET d# 1 d% 2", "MGET d# d%", "XADD x# MAXLEN 10 * f v",
	"MULTI; INCR m#; INCR m%; EXEC", "RPUSH q# job; BLPOP q# 2", "PUBLISH news #", "SCAN 0 COUNT 5", "SETRANGE cold# 0 x",
	"EVAL redis.call('decr',KEYS[1])return(redis.call('incr',KEYS[2])) 2 m# m%",
}

// Result is what the clients of the healthy nodes have got.
type Result struct {
	Rate    float64  // requests a second within the window
	Errors  []string // of those that began in it
	Slowest time.Duration
	Twice   int // numbers that INCR has given to two clients, of any nodes and at any time
}

// Run runs the clients, and begins a fault once they are at work. It ends the fault after the window.
func (l Load) Run(begin func() (end func())) Result {
	var (
		mu      sync.Mutex
		r       Result
		numbers = map[string]bool{}
		from    = time.Now().Add(time.Hour)
		stop    atomic.Bool
	)
	client := func(conn Conn, number int) {
		rng := rand.New(rand.NewPCG(1, uint64(number)))
		pause := l.Pause
		if number >= len(l.Healthy) {
			pause = max(pause, sickPause)
		}
		for ; !stop.Load(); time.Sleep(pause) {
			line := strings.NewReplacer("#", fmt.Sprint(rng.IntN(l.Keys)), "%", fmt.Sprint(rng.IntN(l.Keys))).Replace(requests[rng.IntN(len(requests))])
			var commands [][]string
			for command := range strings.SplitSeq(strings.Replace(line, "$", l.Value, 1), ";") {
				commands = append(commands, strings.Fields(command))
			}
			began := time.Now()
			reply, err := conn(commands...)
			mu.Lock()
			if given := fmt.Sprint(line, "=", reply); err == nil && commands[0][0] == "INCR" {
				if numbers[given] {
					r.Twice++
				}
				numbers[given] = true
			}
			if number < len(l.Healthy) && began.After(from) && began.Before(from.Add(l.Window)) {
				if r.Slowest = max(r.Slowest, time.Since(began)); err == nil {
					r.Rate += 1 / l.Window.Seconds()
				} else {
					r.Errors = append(r.Errors, fmt.Sprintf("%s, %v after the fault: %v", line, (began.Sub(from)+Grace).Round(time.Millisecond), err))
				}
			}
			mu.Unlock()
			if err != nil {
				time.Sleep(50 * time.Millisecond)
			}
		}
	}
	var healthy, sick sync.WaitGroup
	for i, conn := range l.Healthy {
		healthy.Go(func() { client(conn, i) })
	}
	for i, conn := range l.Sick {
		sick.Go(func() { client(conn, len(l.Healthy)+i) })
	}
	time.Sleep(time.Second)
	end := begin()
	mu.Lock()
	from = time.Now().Add(Grace)
	mu.Unlock()
	time.Sleep(Grace + l.Window)
	stop.Store(true)
	healthy.Wait()
	end()
	sick.Wait()
	return r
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
