package local

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring"
)

// siteNames are the names of the sites of --sites, in order.
var siteNames = [ring.MaxSites]string{"east", "west", "north", "south", "northeast", "northwest", "southeast", "southwest"}

// total returns the number of nodes in all sites.
func (o options) total() int { return o.nodes * max(o.sites, 1) }

// checkSites returns an error if --sites does not fit the other flags.
func (o options) checkSites() error {
	switch {
	case o.sites < 1 || o.sites > ring.MaxSites:
		return fmt.Errorf("--sites %d: use 1 to %d", o.sites, ring.MaxSites)
	case o.sites > 1 && o.total() > maxNodes:
		return fmt.Errorf("--sites %d with --nodes %d: use at most %d nodes in all", o.sites, o.nodes, maxNodes)
	case o.sites > 1 && o.serve.Node.Site != "":
		return fmt.Errorf("--sites names the sites %s itself: leave out --site", strings.Join(siteNames[:o.sites], ", "))
	case o.home != "" && o.home != siteNames[0] && o.home != sites.NoHome:
		return fmt.Errorf("--home %s: use %s or none. A home can move later, with dynaring cluster site home", o.home, siteNames[0])
	}
	return nil
}

// checkHome returns an error if a site is to be added, and the user has not said which sites write.
func (o options) checkHome(configs []config.Config) error {
	isNew := func(site []config.Config) bool { return !slices.ContainsFunc(site, hasData) }
	if o.home == "" && slices.ContainsFunc(bySite(configs)[1:], isNew) {
		return fmt.Errorf("--sites %d needs --home. With --home %s only that site writes, as locks and queues need. "+
			"With --home none every site does, so two sites can grant the same lock", o.sites, siteNames[0])
	}
	return nil
}

// bySite splits the nodes, which are in the order of their sites.
func bySite(configs []config.Config) [][]config.Config {
	return slices.Collect(slices.Chunk(configs, siteSize(configs)))
}

// siteSize returns the number of nodes in each site.
func siteSize(configs []config.Config) int {
	if i := slices.IndexFunc(configs, func(c config.Config) bool { return c.Site != configs[0].Site }); i > 0 {
		return i
	}
	return len(configs)
}

// addNewSites adds each further site whose nodes all wait for that. So a site that was removed stays
// away. The cluster refuses while its first site is still forming, so it is asked until ctx ends.
func (w *watcher) addNewSites(ctx context.Context) error {
	client := w.target.Client(readyTimeout)
	defer client.Close()
	for _, site := range bySite(w.configs)[1:] {
		for name := site[0].Site; w.areNew(ctx, site); time.Sleep(pollEvery) {
			err := client.Do(ctx, "DCLUSTER", "SITE", "ADD", name, "NODES", len(site), "HOME", w.home).Err()
			if err == nil || strings.Contains(err.Error(), "there is a site "+name+" already") {
				break
			}
			if connect.IsDenied(err) || ctx.Err() != nil {
				return fmt.Errorf("cannot add site %s: %w. Add it with: dynaring cluster site add %[1]s --home SITE|none --yes", name, err)
			}
		}
		if w.denied && w.selfFounding {
			return fmt.Errorf("the default user may not add sites. Add %s, and any further one, with: dynaring cluster site add %[1]s --home %s -a %s --user USER --yes",
				site[0].Site, w.home, w.configs[0].MainAddr())
		}
	}
	return nil
}

// describeSites says where each site's clients connect, and what to try. client returns the command that
// talks to a node.
func describeSites(configs []config.Config, client func(addr string) string) string {
	all := bySite(configs)
	if len(all) == 1 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nEach site serves its own clients. Sites are %v apart, one way (--site-delay):\n", configs[0].SiteDelay)
	var ports []string
	for _, site := range all {
		var addrs []string
		ports = nil
		for _, c := range site {
			addrs, ports = append(addrs, c.MainAddr()), append(ports, portOf(c.MainAddr()))
		}
		fmt.Fprintf(&b, "  %-9s %s\n", site[0].Site, strings.Join(addrs, ", "))
	}
	fmt.Fprintf(&b, "Stop site %s: for p in %s; do %s SHUTDOWN; done\n", configs[len(configs)-1].Site, strings.Join(ports, " "), client(host+":$p"))
	return b.String()
}
