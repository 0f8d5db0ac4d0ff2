package admin

import (
	"fmt"
	"math"
	"strings"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
)

// siteChanges are the changes of sites that clients may request or plan.
var siteChanges = map[string]ring.Kind{"add": ring.AddSite, "remove": ring.RemoveSite, "home": ring.SetHome, "suspend": ring.Suspend, "resume": ring.Resume}

// maxSiteNodes bounds the nodes that a new site may wait for.
const maxSiteNodes = 256

// dclusterSite changes the sites, or with PLAN only checks the change. It answers what will happen.
func (a *Admin) dclusterSite(c *dispatch.Caller, args [][]byte) any {
	change, err := readSiteChange(args[2:])
	if err != nil {
		return err
	}
	if n, have := len(change.Databases), c.Keys.Env.Databases; n > 0 && n <= math.MaxUint8 && int(change.Databases[n-1]) >= have { // "all" names every number
		return dispatch.Refusal{Err: fmt.Errorf("there is no database %d: the last one is %d", change.Databases[n-1], have-1)}
	}
	return replyOrError(a.opts.Node.ChangeSites(change))
}

// readSiteChange parses a change of sites: its kind, the name of a site, and its options.
func readSiteChange(args [][]byte) (c sites.Change, err error) {
	c.Kind, c.Site = siteChanges[strings.ToLower(string(args[0]))], string(args[1])
	if c.Kind == 0 || c.Site == "" {
		return c, command.ErrSyntax
	}
	for rest := args[2:]; len(rest) > 0 && err == nil; rest = rest[1:] {
		switch word, valued := rest[0], len(rest) > 1; {
		case command.Is(word, "PLAN"):
			c.DryRun = true
		case command.Is(word, "FORCE") && (c.Kind == ring.RemoveSite || c.Kind == ring.SetHome):
			c.Force = true
		case command.Is(word, "THIS") && valued && c.Kind == ring.AddSite:
			c.This, rest = string(rest[1]), rest[1:]
		case command.Is(word, "HOME") && valued && c.Kind == ring.AddSite:
			c.Home, rest = string(rest[1]), rest[1:]
		case command.Is(word, "NODES") && valued && c.Kind == ring.AddSite:
			c.Nodes, err = readSiteNodes(rest[1])
			rest = rest[1:]
		case command.Is(word, "DATABASES") && valued && c.Kind == ring.SetHome:
			c.Databases, err = readDatabases(rest[1])
			rest = rest[1:]
		default:
			err = command.ErrSyntax
		}
	}
	if c.Kind == ring.SetHome && err == nil && c.Databases == nil {
		err = command.Fault("ERR HOME needs DATABASES, such as 1, 0,2-5 or all")
	}
	if c.Kind == ring.SetHome && strings.EqualFold(c.Site, sites.NoHome) {
		c.Site = ""
	}
	return c, err
}

func readSiteNodes(arg []byte) (int, error) {
	n, err := command.ParseInt32(arg)
	if err == nil && (n < 1 || n > maxSiteNodes) {
		err = dispatch.Refusal{Err: fmt.Errorf("a site waits for 1 to %d nodes, not %d", maxSiteNodes, n)}
	}
	return int(n), err
}

func readDatabases(arg []byte) (all []uint8, _ error) {
	set, err := maxdata.ParseDatabases(string(arg))
	if err != nil {
		return nil, dispatch.Refusal{Err: fmt.Errorf("the databases %w", err)}
	}
	for db := range math.MaxUint8 + 1 {
		if set.Contains(uint8(db)) {
			all = append(all, uint8(db))
		}
	}
	return all, nil
}
