package command

// Composer is a multi-key command whose keys are in several slots, and the means to run it: see [Command.Compose].
// Its arguments are valid.
type Composer struct {
	Command *Command
	Request
	Steps
}

// Steps runs the single-key commands of a [Composer]. Its methods return the first error.
type Steps interface {
	Ask(...Request) ([]Reply, error)
	// AskAnyType answers a key of the wrong type with null.
	AskAnyType(...Request) ([]Reply, error)
	// WriteAll aborts the transaction if a write fails, or it would commit half of the command.
	WriteAll(...Request) ([]Reply, error)
	// InTransaction reports whether the steps are one transaction. They are if the command writes, except at the
	// beginning of one with [Command.ComposesOneWrite].
	InTransaction() bool
	// RunInTransaction runs the command again, as one transaction.
	RunInTransaction() (Reply, error)
	// RunOnCopies runs the command as it would run without Compose.
	RunOnCopies() (Reply, error)
}

// Step returns a command in the same database.
func (x *Composer) Step(name string, args ...[]byte) Request {
	return Request{DB: x.DB, Args: append([][]byte{[]byte(name)}, args...)}
}

// AskOne is Ask for one command.
func (x *Composer) AskOne(req Request) (Reply, error) {
	replies, err := x.Ask(req)
	if err != nil {
		return Reply{}, err
	}
	return replies[0], nil
}
