package coordinator

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file keeps what the release before has promised of keys in several slots, where there can be no transaction on all of
// them: while it runs on some node, and for what writes more than [Options.MaxTxnBytes].

// moveMember moves a member that SMOVE has found. Of clients that move it to different sets, only that one succeeds that
// removes it: the others take it back where they have added it.
func (p *Pipeline) moveMember(ctx context.Context, words command.Request) (reply command.Reply, err error) {
	src, dst, member := words.Args[1], words.Args[2], words.Args[3]
	// A version of its own, even if the member is there: whoever takes another one back leaves it.
	nothing := command.MemberToken(wire.Key{DB: words.DB, Key: dst}, member)
	added, err := p.Ask(ctx, on(words, "sismember", dst, member), on(words, "dput", dst, []byte{}, []byte("CONTEXT"), []byte(nothing), []byte("FIELD"), member))
	if err != nil {
		return reply, err
	}
	switch reply, err = p.askOne(ctx, on(words, "srem", src, member)); {
	case err != nil:
	case reply.Int() == 0:
		_, err = p.Ask(ctx, on(words, "ddel", dst, []byte("CONTEXT"), added[1].Bytes(), []byte("FIELD"), member))
	case added[0].Int() == 1:
		_, err = p.Ask(ctx, on(words, "sadd", dst, member)) // both versions become one
	}
	if err != nil {
		err = errPartly
	}
	return reply, err
}

// watchWave has the slot of a watched key run before all others, so that nothing is done to them if it has changed.
type watchWave struct {
	extra int32 // 1 where the first call checks a watched key
	first uint16
}

func watchWaveOf(first *command.Call, passedOn bool) watchWave {
	if first.Err != nil || first.Name != command.Unchanged || passedOn {
		return watchWave{}
	}
	return watchWave{1, first.Key.Slot}
}

// after returns by how many waves a call comes later than it otherwise would.
func (t *watchWave) after(c *command.Call) int32 {
	if c.Key.Slot == t.first {
		return 0
	}
	return t.extra
}

// stop ends a transaction whose first slot was not changed, as a watched key has changed or
// could not be checked. Nothing is done to the other slots.
func (p *Pipeline) stop() {
	for i := range p.Calls {
		if at := &p.spots[i]; !at.done {
			at.done, p.Calls[i].Err = true, command.ErrChanged
		}
	}
}
