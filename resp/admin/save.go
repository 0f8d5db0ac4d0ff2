package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/backup"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Backups are the backups that the cluster makes of itself.
type Backups interface {
	// SaveState returns false if there is no destination. BGSAVE then only syncs, as SAVE does.
	SaveState() (backup.SaveState, bool)
	// StartBackup returns once a backup has begun, or ErrSaveInProgress.
	StartBackup(context.Context) error
	// AcceptBackup ends the warnings about the last backup.
	AcceptBackup(context.Context)
	// Dump returns this node's dump file; nil if it knows of none.
	Dump() backup.DumpFile
}

// syncs remembers the results of the commands that sync the data directory.
type syncs struct {
	warned sync.Once // the warning that no file is written

	mu struct {
		sync.Mutex
		backup.SaveState
	}
}

func (s *syncs) state() backup.SaveState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.SaveState
}

// backupState returns the state of the backups; false if there is no destination.
func (a *Admin) backupState() (backup.SaveState, bool) {
	if a.opts.Backups == nil {
		return backup.SaveState{}, false
	}
	return a.opts.Backups.SaveState()
}

func (a *Admin) dump() backup.DumpFile {
	if a.opts.Backups == nil {
		return nil
	}
	return a.opts.Backups.Dump()
}

func (a *Admin) writesDump() bool  { return a.dump() != nil && a.dump().Path() != "" }
func (a *Admin) isDumpStale() bool { return a.dump() != nil && a.dump().IsStale() }

// saveState returns the state of the dump file, else of the backups, else of the syncs. The file
// comes first, as a job copies it when LASTSAVE moves. As in Redis, the server's start stands in
// for a save until there is one, but not for the time of that file.
func (a *Admin) saveState() backup.SaveState {
	s, backsUp := a.backupState()
	switch {
	case a.writesDump():
		s = a.dump().SaveState()
	case !backsUp:
		s = a.syncs.state()
	}
	s.Failed = s.Failed || a.isDumpStale()
	if s.Count == 0 {
		s.Took = -time.Second
	}
	if s.Count == 0 && (!a.writesDump() || s.Last.IsZero()) {
		s.Last = a.started
	}
	return s
}

func (a *Admin) syncStore() error {
	if sync := a.opts.Process.Sync; sync != nil {
		return sync()
	}
	return nil
}

// syncWrites makes sure that this node's writes are on disk, and answers with a text if that succeeds. It
// does not take long: acknowledged writes are there already, unless --durability allows a delay.
func (a *Admin) syncWrites(text proto.Simple) any {
	a.syncs.warned.Do(func() {
		a.opts.Logger.Warn("BGREWRITEAOF, SAVE without --save-to, and BGSAVE without that or --backup-to only sync the data directory, " +
			"and write no file that could be a backup: docs/operate/scheduled-backups.md shows how to make one")
	})
	began := a.opts.Now()
	err := a.syncStore()
	now := a.opts.Now()
	a.syncs.mu.Lock()
	defer a.syncs.mu.Unlock()
	if a.syncs.mu.Failed = err != nil; err != nil {
		return err
	}
	if !a.isDumpStale() { // LASTSAVE would tell a job to copy that file
		a.syncs.mu.Last, a.syncs.mu.Took = now, now.Sub(began)
		a.syncs.mu.Count++
	}
	return text
}

// startDump begins to write the dump file, if there is one to write; else result is nil.
func (a *Admin) startDump() (result <-chan error, _ error) {
	if a.dump() != nil {
		a.dump().NoteSave()
	}
	if !a.writesDump() {
		return nil, nil
	}
	return a.dump().StartDump()
}

func (a *Admin) saveNow(c *dispatch.Caller, _ [][]byte) any {
	result, err := a.startDump()
	switch {
	case err != nil:
		return err
	case result == nil:
		return a.syncWrites(proto.OK)
	}
	select {
	case err = <-result:
	case <-c.Context.Done():
		err = c.Context.Err()
	}
	if err == nil {
		err = a.syncStore()
	}
	return replyOrError(proto.OK, err)
}

func (a *Admin) bgSave(c *dispatch.Caller, args [][]byte) any {
	const started proto.Simple = "Background saving started"
	if len(args) > 2 || len(args) == 2 && !command.Is(args[1], "SCHEDULE") {
		return command.ErrSyntax
	}
	dumping, err := a.startDump()
	_, backsUp := a.backupState()
	switch {
	case err != nil:
		return err
	case backsUp:
		err = a.opts.Backups.StartBackup(c.Context)
		if dumping != nil && errors.Is(err, backup.ErrSaveInProgress) {
			err = nil // a scheduled backup must not cost the job its file
		}
	case dumping == nil:
		return a.syncWrites(started)
	default:
		err = a.syncStore()
	}
	return replyOrError(started, err)
}

func (a *Admin) bgRewriteAOF(*dispatch.Caller, [][]byte) any {
	return a.syncWrites("Background append only file rewriting started")
}

func (a *Admin) acceptBackup(c *dispatch.Caller, _ [][]byte) any {
	if a.opts.Backups != nil {
		a.opts.Backups.AcceptBackup(c.Context)
	}
	return proto.OK
}

func (a *Admin) lastSave(*dispatch.Caller, [][]byte) any { return a.saveState().Last.Unix() }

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
