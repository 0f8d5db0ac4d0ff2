package handlers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Every node serves every key, so CLIENT KILL, PAUSE and UNPAUSE are orders to all members of all sites. The
// command succeeds once each member has confirmed its order, and has ended the commands that came before it. A member
// whose process has ended need not: it has no clients, and asks for the pause when it starts.

const (
	// confirmTimeout bounds the wait for the members. It outlasts a member's own wait for its killed clients.
	confirmTimeout = session.MaxKillWait + 2*time.Second
	// confirmPoll is how often a member is asked while its commands run.
	confirmPoll = 2 * time.Millisecond
)

// checkOrders returns why this node may not give the others an order for the client's command in args.
func checkOrders(c *dispatch.Caller, args [][]byte) error {
	if len(c.Server.AllOthers()) == 0 {
		return nil
	}
	if c.ConfirmLogin(args) != nil { // no other node could revert the order
		return command.Fault("this node has yet to confirm the login with a majority of the cluster")
	}
	return nil
}

// orderOthers sends an order to all other members, and waits for them. It returns their first answers, and an
// error that names those that have not confirmed.
func orderOthers(ctx context.Context, s *dispatch.Server, order []byte) (first map[string][][]byte, _ error) {
	members := s.AllOthers()
	first = broadcast.AskAll(ctx, s.Cluster, members, order)
	var unconfirmed []string
	for answers := first; len(members) > 0; {
		var busy []string
		for _, member := range members {
			switch answer, ok := answers[member]; {
			case !ok && !s.Cluster.HasEnded(member):
				unconfirmed = append(unconfirmed, member)
			case ok && broadcast.Number(answer[0]) > 0:
				busy = append(busy, member)
			}
		}
		if members, answers = busy, nil; len(busy) > 0 && wakeup.Sleep(ctx, confirmPoll) == nil {
			answers = broadcast.AskAll(ctx, s.Cluster, busy, broadcast.Message(order[0]))
		}
	}
	if len(unconfirmed) > 0 {
		return first, fmt.Errorf("there is no confirmation from %s", strings.Join(unconfirmed, ", "))
	}
	return first, nil
}

// finishAtOthers has the others do what the client's command in args has done at this node.
func finishAtOthers(c *dispatch.Caller, args [][]byte, order []byte) (answers map[string][][]byte, _ error) {
	name := strings.ToUpper(string(args[1]))
	if err := checkOrders(c, args); err != nil {
		return nil, command.Fault(fmt.Sprintf("UNCERTAIN CLIENT %s has acted at this node alone, because %v: send it to every node", name, err))
	}
	ctx, cancel := context.WithTimeout(c.Context, confirmTimeout)
	defer cancel()
	answers, err := orderOthers(ctx, c.Server, order)
	if err != nil {
		return nil, command.Fault(fmt.Sprintf("UNCERTAIN CLIENT %s has acted at the nodes that answer, but %v: send it there too", name, err))
	}
	return answers, nil
}

// killAtOthers ends the connections of other nodes that the filter in args selects, and returns how many.
func killAtOthers(c *dispatch.Caller, args, filter [][]byte) (killed int64, _ error) {
	answers, err := finishAtOthers(c, args, broadcast.Message(broadcast.KillClients, filter...))
	for _, answer := range answers {
		if len(answer) == 2 {
			killed += broadcast.Number(answer[1])
		}
	}
	return killed, err
}

// pauseCluster pauses the clients of all nodes, and waits for the writes that have begun. It pauses nobody if it
// cannot expect to pause everybody.
func pauseCluster(c *dispatch.Caller, args [][]byte, d time.Duration, all bool) error {
	s := c.Server
	if err := checkOrders(c, args); err != nil {
		return command.Fault("ERR no client was paused, because " + err.Error())
	}
	isOutOfHand := func(member string) bool { return !s.Cluster.Reaches(member) && !s.Cluster.HasEnded(member) }
	if members := s.AllOthers(); slices.ContainsFunc(members, isOutOfHand) {
		return command.Fault("NOQUORUM no client was paused, because " + members[slices.IndexFunc(members, isOutOfHand)] +
			" cannot be reached, and may be taking writes")
	}
	err := c.SetRevertibly(args, func() (revert func(), err error) {
		s.Pause.Begin(time.Now(), d, all)
		return s.Pause.End, nil
	})
	if err != nil {
		return err
	}
	c.Session.Writing.Store(false) // its earlier writes have ended
	ctx, cancel := context.WithTimeout(c.Context, confirmTimeout)
	defer cancel()
	_, err = orderOthers(ctx, s, appendPause(broadcast.Message(broadcast.PauseClients), d, all))
	for err == nil && writesDespitePause(s) > 0 {
		if wakeup.Sleep(ctx, confirmPoll) != nil {
			err = command.Fault("a write at this node has not ended")
		}
	}
	if err != nil {
		return command.Fault(fmt.Sprintf("UNCERTAIN the pause has begun, but keys may still change, because %v: repeat it, or send CLIENT UNPAUSE", err))
	}
	return nil
}

// writesDespitePause counts the writes of this node that began before the pause, and still run.
func writesDespitePause(s *dispatch.Server) int64 {
	if !s.Pause.Holds(true) {
		return 0
	}
	return s.Clients.Writing() + s.Pause.BackgroundWrites()
}

func appendPause(dst []byte, d time.Duration, all bool) []byte {
	scope := int64(0)
	if all {
		scope = 1
	}
	return broadcast.AppendNumber(broadcast.AppendNumber(dst, int64(d)), scope)
}

func readPause(parts [][]byte) (d time.Duration, all bool) {
	return time.Duration(broadcast.Number(parts[0])), broadcast.Number(parts[1]) == 1
}

// InheritPause asks a member for the cluster's pause, which a starting node has missed.
func InheritPause(s *dispatch.Server, ask func(message []byte) ([]byte, error)) error {
	answer, err := ask(broadcast.Message(broadcast.PauseClients))
	if parts, ok := broadcast.SplitParts(answer); ok && len(parts) == 3 {
		s.Pause.Inherit(readPause(parts[1:]))
	}
	return err
}

// Orders carries out the orders of other nodes.
type Orders struct{ Server *dispatch.Server }

// Respond implements [broadcast.Responder].
func (o Orders) Respond(op broadcast.Op, parts [][]byte) []byte {
	switch s := o.Server; op {
	case broadcast.KillClients:
		var f killFilter
		if f.parse(parts, func(string) bool { return true }) != nil { // the sender has checked the user
			return nil
		}
		var killed int64
		if len(parts) > 0 {
			killed = f.kill(s, nil)
		}
		return broadcast.AppendNumber(broadcast.AppendNumber(nil, s.Clients.Dying()), killed)
	case broadcast.PauseClients:
		if len(parts) == 2 {
			d, all := readPause(parts)
			s.Pause.Begin(time.Now(), d, all)
		}
		d, all := s.Pause.Remaining()
		return appendPause(broadcast.AppendNumber(nil, writesDespitePause(s)), d, all)
	case broadcast.UnpauseClients:
		s.Pause.End()
		return broadcast.AppendNumber(nil, 0)
	}
	return nil
}
