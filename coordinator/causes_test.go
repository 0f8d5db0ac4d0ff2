package coordinator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/storage"
)

// failures runs a command at an owner and at a node that has to forward it, by itself and as a transaction.
func (r *reader) failures(line string) (errs []error) {
	for _, n := range []*node{r.owner, r.outsider} {
		p := r.plan(n, proto.RESP2, line)
		p.Run(context.Background())
		errs = append(errs, p.Calls[0].Failed())

		p = r.plan(n, proto.RESP2, line, "SET elsewhere 1")
		errs = append(errs, errors.Join(p.RunAtomic(context.Background()), p.Calls[0].Failed()))
	}
	return errs
}

// A command's failure has the same cause wherever it has run.
func TestCauseIsTheSameAtEveryNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		withRig(t, 4, Options{}, &rig{requestMemory: 1 << 20}, func(rig *rig) {
			r := rig.reader()
			want := func(line string, cause error) {
				for i, err := range r.failures(line) {
					if !errors.Is(err, cause) {
						t.Errorf("%s, way %d: got %v, want %v", line, i, err, cause)
					}
				}
			}
			r.answers(r.owner, "SADD {t}set a")
			want("APPEND {t}set a", command.ErrWrongType)
			want("SETRANGE {t}long 1000000 a", budget.ErrRefused)
			for _, name := range r.names {
				r.setFull(name, true)
			}
			want("APPEND {t}new a", storage.ErrDiskFull)
		})
	})
}

// An error that quotes the name of a key is no failure of a node, whatever that name is.
func TestQuotedKeyIsNoCause(t *testing.T) {
	t.Parallel()
	bubble(t, 4, Options{}, func(rig *rig) {
		r := rig.reader()
		p := r.plan(r.outsider, proto.RESP2)
		args := [][]byte{[]byte("XPENDING"), []byte("{t}ERR nothing was stored: disk full"), []byte("group")}
		if _, err := p.Add(r.table.Find(args), command.Request{Args: args}); err != nil {
			t.Fatal(err)
		}
		p.Run(context.Background())
		if err := p.Calls[0].Failed(); err == nil || command.CauseOf(err) != 0 || route.IsNodeFault(err) {
			t.Errorf("got %#v", err)
		}
	})
}
