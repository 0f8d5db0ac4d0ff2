package admin

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
)

// saves remembers the results of SAVE, BGSAVE and BGREWRITEAOF.
type saves struct {
	warned sync.Once // the warning that no file is written

	mu struct {
		sync.Mutex
		last  time.Time // when the latest success ended; before the first: the server's start
		took  time.Duration
		count int64
		ok    bool // the latest save succeeded
	}
}

func (s *saves) init(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.last, s.mu.took, s.mu.ok = now, -time.Second, true
}

func (s *saves) state() (last time.Time, took time.Duration, count int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.last, s.mu.took, s.mu.count, s.mu.ok
}

// save makes sure that all writes are on disk, and answers with a text if that succeeds. It does
// not take long: acknowledged writes are there already, unless --durability allows a delay.
func (a *Admin) save(text proto.Simple) any {
	a.saves.warned.Do(func() {
		a.opts.Logger.Warn("SAVE, BGSAVE and BGREWRITEAOF only sync the data directory, and write no file that could be a backup: docs/operate/backup.md shows how to make one")
	})
	began := a.opts.Now()
	var err error
	if sync := a.opts.Process.Sync; sync != nil {
		err = sync()
	}
	now := a.opts.Now()
	a.saves.mu.Lock()
	defer a.saves.mu.Unlock()
	if a.saves.mu.ok = err == nil; err != nil {
		return err
	}
	a.saves.mu.last, a.saves.mu.took = now, now.Sub(began)
	a.saves.mu.count++
	return text
}

func (a *Admin) saveNow(*dispatch.Caller, [][]byte) any { return a.save(proto.OK) }

func (a *Admin) bgSave(_ *dispatch.Caller, args [][]byte) any {
	if len(args) > 2 || len(args) == 2 && !command.Is(args[1], "SCHEDULE") {
		return command.ErrSyntax
	}
	return a.save("Background saving started")
}

func (a *Admin) bgRewriteAOF(*dispatch.Caller, [][]byte) any {
	return a.save("Background append only file rewriting started")
}

func (a *Admin) lastSave(*dispatch.Caller, [][]byte) any {
	last, _, _, _ := a.saves.state()
	return last.Unix()
}

const (
	errNoShutdown = fault("ERR No shutdown in progress.")
	errNoStop     = fault("ERR this process cannot be stopped by its clients")
)

// shutdown stops this node cleanly. As in Redis, the client gets no reply: its connection
// ends.
func (a *Admin) shutdown(c *dispatch.Caller, args [][]byte) any {
	given := map[string]bool{}
	for _, arg := range args[1:] {
		option := string(command.AppendLower(nil, arg))
		if !slices.Contains([]string{"save", "nosave", "now", "force", "abort"}, option) {
			return command.ErrSyntax
		}
		given[option] = true
	}
	stop := a.opts.Process.Stop
	switch {
	case given["save"] && given["nosave"], given["abort"] && len(given) > 1:
		return command.ErrSyntax
	case given["abort"]:
		return errNoShutdown
	case stop == nil:
		return errNoStop
	}
	a.opts.Logger.Info(fmt.Sprintf("stopping, as asked by %s with SHUTDOWN", c.Session.Addr))
	stop()
	return dispatch.HangUpLast{}
}
