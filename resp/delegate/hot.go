package delegate

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/receipt"
	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
)

// ErrHandedBack says that the delegate has tried the scripts, and cannot commit them.
var ErrHandedBack = errors.New("the scripts were handed back")

// CallHot has a request run at the delegate that req.Hot names, and fills in its Outcome and HadCompany. After txn.ErrRetry
// and ErrHandedBack, the request will never commit there. The only other error is txn.ErrUncertain.
func (c Client) CallHot(ctx context.Context, req *Request) error {
	answer, hasFailed := c.send(req.Hot.Delegate, req), make(chan struct{})
	defer route.AfterCondition(func() bool { return c.hasFailed(req.Hot.Delegate) }, func() { close(hasFailed) })()
	select {
	case r := <-answer:
		if err := takeAnswer(req.Hot, r); err != txn.ErrUncertain {
			return err
		}
	case <-hasFailed:
	case <-ctx.Done():
	}
	return c.resolveInDoubt(ctx, req.Hot, answer)
}

// hasFailed reports whether others are about to lead in a node's place.
func (c Client) hasFailed(node string) bool {
	s := c.Router.Status(node)
	return s.IsSuspected() || s.Service == outlier.Resigned
}

func takeAnswer(d *txn.Delegated, r peer.Reply) error {
	if wasNotBegun(r.Err) {
		return txn.ErrRetry
	}
	response, ok := decodeResponse(r.Body)
	switch {
	case r.Err != nil || !ok || response.InDoubt:
		return txn.ErrUncertain
	case len(response.Replies) == 0:
		return ErrHandedBack
	}
	d.Outcome, d.HadCompany = response.Replies[0], response.HadCompany
	return nil
}

// resolveInDoubt asks the holders of a request until they can tell, for as long as a hiccup may last. The delegate's answer
// may come all the same, because the fault may have been this node's.
func (c Client) resolveInDoubt(ctx context.Context, d *txn.Delegated, answer <-chan peer.Reply) error {
	for began, mayAsk := time.Now(), false; ctx.Err() == nil; time.Sleep(route.PollInterval) {
		isLast := time.Since(began) >= peer.MaxHiccup
		mayAsk = mayAsk || isLast || c.Manager.AwaitDelegate(ctx, &d.Request)
		err := takeLateAnswer(d, answer)
		if err == txn.ErrUncertain && mayAsk {
			err = c.askHolders(ctx, d)
		}
		if err != txn.ErrUncertain || isLast {
			return err
		}
	}
	return txn.ErrUncertain
}

func takeLateAnswer(d *txn.Delegated, answer <-chan peer.Reply) error {
	select {
	case r := <-answer:
		return takeAnswer(d, r)
	default:
		return txn.ErrUncertain
	}
}

func (c Client) askHolders(ctx context.Context, d *txn.Delegated) error {
	switch found := c.Manager.AskHolders(ctx, &d.Request); found.Verdict {
	case receipt.Committed:
		d.Outcome = found.Outcome
		return nil
	case receipt.Fenced:
		return txn.ErrRetry
	}
	return txn.ErrUncertain
}
