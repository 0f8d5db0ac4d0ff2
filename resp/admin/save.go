package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/backup"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Backups are the backups that the cluster makes of itself.
type Backups interface {
	// SaveState returns false if there is no destination.
	SaveState() (backup.SaveState, bool)
	// StartBackup returns once a backup has begun, or ErrSaveInProgress.
	StartBackup(context.Context) error
	// AcceptBackup ends the warnings about the last backup.
	AcceptBackup(context.Context)
	// Dump returns this node's dump file; nil if it knows of none.
	Dump() backup.DumpFile
}

// A job takes the success of these commands for a file that it can copy, so they are refused where they write none.
const (
	errNoDumpFile = fault("ERR this node has no file to save to: start it with --save-to FILE, or run dynaring backup. " +
		"Acknowledged writes are in the data directory without a save")
	errNoDestination = fault("ERR BGSAVE has nowhere to write: start the node with --save-to FILE or --backup-to FOLDER, or run dynaring backup")
	errStaleDump     = fault("ERR BGSAVE would not update the RDB file that Redis has left, and a job that copies it would save old data: " +
		"move that file away, or start the node with --save-to")
	errNoAOF = fault("ERR there is no append-only file to rewrite or copy: the data directory is compacted continuously, and dynaring backup makes a copy")
)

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

// saveState returns the state of the dump file, else of the backups. The file
// comes first, as a job copies it when LASTSAVE moves. As in Redis, the server's start stands in
// for a save until there is one, but not for the time of that file.
func (a *Admin) saveState() backup.SaveState {
	s, _ := a.backupState()
	if a.writesDump() {
		s = a.dump().SaveState()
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
	return replyOrError(proto.OK, a.writeDump(c.Context))
}

// writeDump writes the dump file, and waits for that.
func (a *Admin) writeDump(ctx context.Context) error {
	result, err := a.startDump()
	switch {
	case err != nil:
		return err
	case result == nil:
		return errNoDumpFile
	}
	select {
	case err = <-result:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	return a.syncStore()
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
	case dumping == nil && !backsUp:
		return errNoDestination
	case dumping == nil && a.isDumpStale():
		return errStaleDump
	case backsUp:
		err = a.opts.Backups.StartBackup(c.Context)
		if dumping != nil && errors.Is(err, backup.ErrSaveInProgress) {
			err = nil // a scheduled backup must not cost the job its file
		}
	default:
		err = a.syncStore()
	}
	return replyOrError(started, err)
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
	errNotLoaded  = fault("LOADING this node cannot save before it has the cluster's data: send SHUTDOWN without SAVE")
)

// saveBeforeStop is writeDump for SHUTDOWN, which a node takes while it loads. A save would wait for the end of that.
func (a *Admin) saveBeforeStop(ctx context.Context) error {
	if a.opts.Node.Loading() {
		return errNotLoaded
	}
	return a.writeDump(ctx)
}

// shutdown stops this node cleanly. As in Redis, the client gets no reply: its connection
// ends. With SAVE the node stops only once it has written its dump file, unless FORCE is given.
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
	if given["save"] {
		if err := a.saveBeforeStop(c.Context); err != nil && !given["force"] {
			return err
		}
	}
	a.opts.Logger.Info(fmt.Sprintf("stopping, as asked by %s with SHUTDOWN", c.Session.Addr))
	stop()
	return dispatch.HangUpLast{}
}
