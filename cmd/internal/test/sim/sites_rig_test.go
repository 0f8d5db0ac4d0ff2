package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

const (
	// wanDelay is the one-way delay between two sites.
	wanDelay = 40 * time.Millisecond
	// suspendAfter is the nodes' --site-suspend-after.
	suspendAfter = 30 * time.Second
)

// siteRun is a cluster whose nodes are named after their sites: eu1, eu2, us1.
type siteRun struct {
	*Cluster
	t          *testing.T
	clients    map[string]*Client
	clientHost *memnet.Host
}

// inSite runs a test on a cluster of so many nodes in the site eu. configure may be nil.
func inSite(t *testing.T, nodes int, configure func(*config.Config), test func(*siteRun)) {
	o := Options{Seed: *simSeed}
	if configure != nil {
		o.Configure = func(_ string, cfg *config.Config) { configure(cfg) }
	}
	inSiteWith(t, nodes, o, test)
}

// inSiteWith is inSite with any options but SuspendAfter.
func inSiteWith(t *testing.T, nodes int, o Options, test func(*siteRun)) {
	defer startWatchdog(t.Name())()
	cryptotest.SetGlobalRandom(t, o.Seed)
	o.WAN, o.SuspendAfter = cmp.Or(o.WAN, wanDelay), suspendAfter
	simulate(t, func(t *testing.T) {
		s := &siteRun{t: t, clients: map[string]*Client{}}
		s.Cluster = NewCluster(o)
		s.clientHost = s.Net.Host("clients", "127.0.1.1")
		defer s.close()
		s.startSite("eu", nodes)
		succeed(t, s.AwaitReady())
		test(s)
	})
}

func (s *siteRun) close() {
	for _, c := range s.clients {
		c.Close()
	}
	if s.t.Failed() {
		s.t.Log(s.Log.Tail(60))
	}
	succeed(s.t, s.Close())
}

// inTwoSites runs a test on a cluster with three nodes in each of the sites eu and us.
func inTwoSites(t *testing.T, configure func(*config.Config), test func(*siteRun)) {
	inSite(t, 3, configure, func(s *siteRun) {
		s.addSite("us", 3)
		test(s)
	})
}

// nodesOf returns the nodes of a site.
func (s *siteRun) nodesOf(site string) []string { return inSiteOnly(site, s.Names()) }

func (s *siteRun) startSite(site string, nodes int) {
	for i := range nodes {
		succeed(s.t, s.Start(fmt.Sprint(site, i+1)))
	}
}

// addSite adds a site, and waits until it serves.
func (s *siteRun) addSite(site string, nodes int) {
	s.t.Helper()
	s.startSite(site, nodes)
	s.await("eu1", fmt.Sprint("DCLUSTER SITE ADD ", site, " NODES ", nodes, " HOME none"), "Nodes that are started")
	for _, node := range s.nodesOf(site) {
		s.await(node, "EXISTS nothing", "(integer) 0")
	}
	// Until the news arrives, eu1 refuses some changes.
	s.awaitStatus("eu1", "that site "+site+" is active", func(status report.Status) bool {
		return slices.ContainsFunc(status.Sites, func(of report.Site) bool { return of.Name == site && of.State == "active" })
	})
}

// setHome gives database 0 a home, and waits until all its nodes write.
func (s *siteRun) setHome(site string) {
	s.t.Helper()
	s.await(site+"1", "DCLUSTER SITE HOME "+site+" DATABASES 0", "All sites refuse") // gossip may have yet to end a suspension there
	for _, node := range s.nodesOf(site) {
		s.await(node, "DEL nothing", "(integer) 0")
	}
}

// cut cuts all links of a site to the others.
func (s *siteRun) cut(site string) {
	s.Net.Partition(s.nodesOf(site), outsideSite(site, s.Names()))
}

// client returns the test's connection to a node.
func (s *siteRun) client(node string) *Client {
	if s.clients[node] == nil {
		s.clients[node] = s.newClient(node)
	}
	return s.clients[node]
}

// newClient returns a further connection to a node, which the caller closes.
func (s *siteRun) newClient(node string) *Client {
	return NewClient(s.clientHost, s.Node(node).Addr(), time.Minute)
}

// do sends a command, and returns its reply as redis-cli prints it.
func (s *siteRun) do(node, command string) string {
	return FormatReply(s.client(node).Do(strings.Fields(command)...))
}

// want fails the test unless a command's reply begins with a text.
func (s *siteRun) want(node, command, text string) {
	s.t.Helper()
	if got := s.do(node, command); !strings.HasPrefix(got, text) {
		s.t.Fatalf("%s at %s: %s, want %s", command, node, got, text)
	}
}

// awaitLimit is how long sites may take to converge.
const awaitLimit = 3 * time.Minute

// await repeats a command until its reply begins with a text, and returns how long that has taken.
func (s *siteRun) await(node, command, text string) time.Duration {
	s.t.Helper()
	began := time.Now()
	for pause := time.Millisecond; !strings.HasPrefix(s.do(node, command), text); pause = min(pause+pause/4, 250*time.Millisecond) {
		if time.Sleep(pause); time.Since(began) > awaitLimit {
			s.want(node, command, text)
		}
	}
	return time.Since(began)
}

// each sends a command for each of n numbers, which replace the # in it. None may fail.
func (s *siteRun) each(node string, n int, command string) {
	s.t.Helper()
	var all [][]string
	for i := range n {
		all = append(all, strings.Fields(strings.ReplaceAll(command, "#", fmt.Sprint(i))))
	}
	s.await(node, "PING", "PONG") // the node may have restarted
	for some := range slices.Chunk(all, 200) {
		replies, err := s.client(node).Pipeline(some...)
		succeed(s.t, err)
		for i, reply := range replies {
			if failed, ok := reply.(error); ok {
				s.t.Fatalf("%s at %s: %v", some[i], node, failed)
			}
		}
	}
}

// collected returns how many cells the collectors of some sites have dropped.
func (s *siteRun) collected(sites ...string) (n int) {
	s.t.Helper()
	for _, site := range sites {
		for _, node := range s.nodesOf(site) {
			succeed(s.t, retryAt(s.Cluster, node, func(client *Client) error {
				some, err := infoNumber(client, "dynaring_collected")
				n += some
				return err
			}))
		}
	}
	return n
}

// awaitCollected waits until the collectors of some sites have dropped so many cells.
func (s *siteRun) awaitCollected(n int, sites ...string) {
	s.t.Helper()
	for began := time.Now(); s.collected(sites...) < n; time.Sleep(time.Second) {
		if time.Since(began) > awaitLimit {
			s.t.Fatalf("%v have collected %d cells, want %d", sites, s.collected(sites...), n)
		}
	}
}

// status returns a node's answer to DCLUSTER STATUS.
func (s *siteRun) status(node string) report.Status {
	s.t.Helper()
	reply, err := s.client(node).Do("DCLUSTER", "STATUS")
	succeed(s.t, err)
	status, err := report.Parse(reply)
	succeed(s.t, err)
	return status
}

// awaitStatus waits until the status at a node shows something.
func (s *siteRun) awaitStatus(node, what string, shows func(report.Status) bool) {
	s.t.Helper()
	for began := time.Now(); !shows(s.status(node)); time.Sleep(time.Second) {
		if time.Since(began) > awaitLimit {
			s.t.Fatalf("%s does not show %s, but %v", node, what, s.status(node).Findings())
		}
	}
}

// setFree makes the disks of some nodes report so many free bytes; 0: plenty.
func (s *siteRun) setFree(bytes uint64, nodes ...string) {
	for _, node := range nodes {
		s.Node(node).Disk.SetFree(bytes)
	}
	time.Sleep(2 * time.Second)
}
