package aclcmd

import (
	"context"
	"errors"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// File is a node's ACL file. Its methods may return [ErrNoFile].
type File interface {
	// Load replaces all users with those of the file, or changes nothing. An error that is no
	// [command.Fault] is about the file, and contains no password.
	Load(ctx context.Context) error
	// Save replaces the file with the cluster's users.
	Save() error
}

const (
	// ErrNoFile is the reply of a node without a file.
	ErrNoFile = command.Fault("ERR This Redis instance is not configured to use an ACL file. You may want to specify users " +
		"via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) " +
		"in order to store users in the Redis configuration.")
	errSave       = command.Fault("ERR There was an error trying to save the ACLs. Please check the server logs for more information")
	nothingLoaded = "WARNING: ACL errors detected, no change to the previously active ACL rules was performed"
)

// fileCommands serves ACL LOAD and ACL SAVE.
type fileCommands struct{ file File }

func (f fileCommands) load(c *dispatch.Caller, _ [][]byte) any {
	if f.file == nil {
		return ErrNoFile
	}
	err := c.WhileChangingUsers(func() error { return f.file.Load(c.Context) })
	if err == nil {
		return proto.OK
	}
	if _, ok := errors.AsType[command.Fault](err); ok || c.Context.Err() != nil {
		return err
	}
	return command.Fault("ERR " + strings.ReplaceAll(err.Error(), "\n", ". ") + ". " + nothingLoaded)
}

func (f fileCommands) save(c *dispatch.Caller, _ [][]byte) any {
	if f.file == nil {
		return ErrNoFile
	}
	if err := f.file.Save(); errors.Is(err, ErrNoFile) {
		return err
	} else if err != nil {
		c.Server.Log.Warn("ACL SAVE has failed: the node has to be able to write in the directory of its aclfile", "err", err)
		return errSave
	}
	if users, _ := c.Server.Users.Users(); c.Server.Logins.Refresh().HasOwnPassword() && users.Default().NoPassword() && users.Default().Enabled() {
		c.Server.Log.Warn("ACL SAVE has written the default user as nopass, because requirepass is not saved until the upgrade is complete: " +
			"a server that has this file and no requirepass lets everybody in")
	}
	return proto.OK
}
