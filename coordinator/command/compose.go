package command

// ErrPartlyDone answers a multi-key command that has failed in the middle, outside of a transaction.
const ErrPartlyDone = Fault("UNCERTAIN only a part of the command is known to be done: its keys are in several hash slots, and too few nodes answered")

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
	// IsAtomic reports whether the steps are one transaction. If not, their order has to keep data from being lost.
	IsAtomic() bool
	// RunUndivided runs the command again, as one transaction of any size.
	RunUndivided() (Reply, error)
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
