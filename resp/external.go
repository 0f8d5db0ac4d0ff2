package resp

import (
	"io"

	"github.com/dynaring/dynaring/coordinator/command"
)

// external is the [command.External] of one command.
type external struct {
	b    *batch
	open []io.Closer
}

// runExternally carries out a command whose keys are too large to be copied into memory. ok is
// false if it has to run as usual all the same.
func (b *batch) runExternally(c *command.Command, words command.Request) (result any, ok bool) {
	x := &external{b: b}
	defer func() {
		for _, opened := range x.open {
			if any(opened) != result {
				opened.Close()
			}
		}
	}()
	reply, err := b.Keys.Env.RunExternally(c, words, x)
	if err != nil {
		return err, true
	}
	return reply, reply != nil
}

func (x *external) Ask(reads []command.Request) ([]command.Reply, error) {
	return x.b.Keys.AskAnyType(x.b.Context, reads...)
}

func (x *external) Open(reads []command.Request) ([]command.Chunked, error) {
	replies, err := x.b.Keys.Open(x.b.Context, reads)
	for _, r := range replies {
		x.open = append(x.open, r)
	}
	return replies, err
}

func (x *external) Spool(isSet bool) command.Spool {
	p := x.b.NewSpool(isSet)
	x.open = append(x.open, p)
	return p
}
