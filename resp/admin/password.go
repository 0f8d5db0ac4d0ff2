package admin

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/resp/dispatch"
)

// setPassword gives the cluster the requirepass among a client's parameters, if all of them are valid.
// No node can revert that, so a provisional login is refused.
func (a *Admin) setPassword(c *dispatch.Caller, args [][]byte, list []Parameter) error {
	i := slices.IndexFunc(list, func(p Parameter) bool { return strings.EqualFold(p.Name, "requirepass") })
	if i < 0 || a.opts.SetPassword == nil {
		return nil
	}
	draft, err := NewDraft()
	if err != nil {
		return err
	}
	if _, err := draft.config.set(list, nil); err != nil {
		return err
	}
	if err := c.ConfirmLogin(args); err != nil {
		return err
	}
	return a.opts.SetPassword(c.Context, list[i].Value)
}
