package sim

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/cmd/internal/test/sim/memdisk"
	"github.com/dynaring/dynaring/ring/upgrade"
	"github.com/dynaring/dynaring/storage"
)

const (
	setStockPrefix = "CONFIG SET strict-prefixes stock:"
	getPrefixes    = "CONFIG GET strict-prefixes"
	unconfirmed    = "-UNCERTAIN strict-prefixes is changed"
)

// wantReplyWith fails the test unless a command's reply begins with one text, and contains another.
func (s *siteRun) wantReplyWith(node, command, beginning, part string) {
	s.t.Helper()
	if got := s.do(node, command); !strings.HasPrefix(got, beginning) || !strings.Contains(got, part) {
		s.t.Fatalf("%s at %s: %s, want %s … %s", command, node, got, beginning, part)
	}
}

// wantPrefixes fails the test unless some nodes have prefixes from the moment that they serve.
func (s *siteRun) wantPrefixes(prefixes string, nodes ...string) {
	s.t.Helper()
	for _, node := range nodes {
		s.client(node).Close() // the node may have restarted
		isServing := func(reply string) bool {
			return strings.HasPrefix(reply, "(integer)") || strings.HasPrefix(reply, "-NOQUORUM")
		}
		for began := time.Now(); !isServing(s.do(node, "EXISTS k")); time.Sleep(time.Millisecond) {
			if time.Since(began) > awaitLimit {
				s.t.Fatalf("%s does not serve: %s", node, s.do(node, "EXISTS k"))
			}
		}
		s.want(node, getPrefixes, "[strict-prefixes "+prefixes+"]")
	}
}

func (s *siteRun) liftPrefixes(node string) {
	s.t.Helper()
	_, err := s.client(node).Do("CONFIG", "SET", "strict-prefixes", "")
	succeed(s.t, err)
}

// damageSettings overwrites the cluster's settings at a stopped node.
func (s *siteRun) damageSettings(node string) {
	s.t.Helper()
	store, err := storage.Open(storage.Options{Dir: memdisk.DataDir, FS: s.Node(node).Disk.FS()})
	succeed(s.t, err)
	succeed(s.t, errors.Join(store.PutMeta("register/bound/0", []byte("x")), store.PutMeta("register/bound/1", []byte("x")), store.Close()))
}

// After OK, every member has the prefixes on its disk. A node without a disk learns them before it serves.
func TestStrictPrefixesReachEveryNode(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.wantReplyWith("eu1", "CONFIG SET strict-prefixes stock:*", "-ERR CONFIG SET failed", "not patterns")
		s.want("eu1", setStockPrefix, "OK")
		s.mustFault(t, "cut eu1|eu2|eu3", "crash eu1", "crash eu2", "crash eu3", "start eu1", "start eu2", "start eu3")
		s.wantPrefixes("stock:", "eu1", "eu2", "eu3")

		s.mustFault(t, "heal", "crash eu2", "wipe eu2", "start eu2")
		s.wantPrefixes("stock:", "eu2")
		s.mustFault(t, "start eu4")
		s.wantPrefixes("stock:", "eu4")
		if got := s.status("eu4").StrictPrefixes; got != "stock:" {
			t.Errorf("the status has %q", got)
		}
		s.wantReplyWith("eu4", "INFO dynaring", "# Dynaring", "dynaring_strict_prefixes:stock:\r\n")

		succeed(t, s.AwaitSettled())
		s.want("eu4", "MULTI", "OK")
		s.want("eu4", "MSET a 1 b 2", "QUEUED")
		s.want("eu4", "CONFIG SET strict-prefixes lock:", "QUEUED")
		s.want("eu4", "EXEC", "[OK OK]")
		s.liftPrefixes("eu4")
		s.wantPrefixes("", s.Names()...)
	})
}

// A node whose copy of the settings is damaged does not take every key for an ordinary one.
func TestStrictPrefixesAreLearntBeforeServing(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.want("eu1", setStockPrefix, "OK")
		s.mustFault(t, "stop eu3", "cut eu1 eu2|eu3")
		s.damageSettings("eu3")
		s.mustFault(t, "start eu3")
		s.await("eu3", "PING", "PONG")
		time.Sleep(10 * time.Second)
		s.wantReplyWith("eu3", "DPUT stock:1 v W 1", "-LOADING", "the cluster's settings")
		s.mustFault(t, "heal")
		s.wantPrefixes("stock:", "eu3")
	})
}

func TestStrictPrefixesInAPartition(t *testing.T) {
	inSite(t, 5, nil, func(s *siteRun) {
		succeed(t, s.AwaitSettled())
		s.mustFault(t, "cut eu1 eu2 eu3|eu4 eu5")
		s.wantReplyWith("eu1", setStockPrefix, unconfirmed, "eu4 does not answer; eu5 does not answer")
		s.want("eu4", "CONFIG SET strict-prefixes lock:", "-NOQUORUM the cluster's settings were not changed")
		s.wantPrefixes("stock:", "eu1", "eu2", "eu3")
		s.wantPrefixes("", "eu4", "eu5")

		// This side refuses some strict keys. That must not take it out of its load balancer.
		s.awaitStatus("eu1", "that it is ready", func(status report.Status) bool { return status.Members[0].Condition == health.OK })

		s.mustFault(t, "heal")
		s.await("eu4", setStockPrefix, "OK")
		s.wantPrefixes("stock:", s.Names()...)
	})
}

// There is no OK while an owner lacks earlier writes, although it has the setting.
func TestStrictPrefixesWaitForHints(t *testing.T) {
	inSite(t, 4, nil, func(s *siteRun) {
		succeed(t, s.AwaitSettled())
		s.mustFault(t, "stop eu4")
		s.each("eu1", 100, "SET stock:# 5")
		s.setFree(32<<20, "eu4") // too little for hints, but not for settings
		s.mustFault(t, "start eu4")
		time.Sleep(5 * time.Second)
		s.wantReplyWith("eu1", setStockPrefix, unconfirmed, "still keeps hints for eu4")
		s.want("eu4", getPrefixes, "[strict-prefixes stock:]")

		s.setFree(0, "eu4")
		s.await("eu1", setStockPrefix, "OK")
		for _, m := range s.status("eu1").Members {
			if m.Hints > 0 {
				t.Errorf("%s has %d hints after OK", m.Name, m.Hints)
			}
		}
	})
}

// A busy cluster always has writes and commit records. The barrier waits only for the earlier ones.
func TestStrictPrefixesBesideWrites(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		defer s.keepSending("eu2", 4, "MSET a# 1 b# 2")()
		time.Sleep(100 * time.Millisecond)
		s.want("eu1", setStockPrefix, "OK")
	})
}

func TestStrictPrefixesOfFiles(t *testing.T) {
	lines, maxData := map[string]string{"eu1": "stock:", "eu2": "stock:", "eu3": "stock:"}, ""
	configure := func(name string, cfg *config.Config) {
		cfg.StrictPrefixes, cfg.MaxData = lines[name], maxData
	}
	inSiteWith(t, 3, Options{Seed: *simSeed, Configure: configure}, func(s *siteRun) {
		restartWith := func(node, line, want string) {
			t.Helper()
			lines[node] = line
			s.restart(node)
			s.wantPrefixes(want, s.Names()...)
		}
		s.wantPrefixes("stock:", s.Names()...)
		restartWith("eu2", "lock: stock:", "lock: stock:")
		restartWith("eu1", "stock:", "lock: stock:") // an outdated file
		restartWith("eu2", "", "lock: stock:")       // a line that is removed
		s.want("eu1", "CONFIG SET strict-prefixes order:", "OK")
		restartWith("eu2", "lock:", "order:") // CONFIG SET has come between

		maxData = "1mb" // its seed carries the file's other settings
		restartWith("eu3", "stock:", "order:")
		s.liftPrefixes("eu1")
		s.mustFault(t, "stop eu3", "wipe eu3", "start eu3")
		time.Sleep(5 * time.Second)
		s.wantPrefixes("", s.Names()...)
	})
}

// A new cluster serves no client before it has the prefixes of its file, and neither does one that has lost its settings.
func TestStrictPrefixesOfAFounder(t *testing.T) {
	configure := func(_ string, cfg *config.Config) { cfg.StrictPrefixes = "stock:" }
	o := Options{Seed: *simSeed, Configure: configure, SyncLow: 20 * time.Millisecond, SyncHigh: 20 * time.Millisecond}
	inSiteWith(t, 0, o, func(s *siteRun) {
		s.mustFault(t, "start eu1")
		s.wantPrefixes("stock:", "eu1")

		s.mustFault(t, "stop eu1")
		s.damageSettings("eu1")
		s.mustFault(t, "start eu1")
		s.wantPrefixes("stock:", "eu1")
	})
}

func TestStrictPrefixesWaitForTheUpgrade(t *testing.T) {
	held := upgrade.PreviousRelease
	configure := func(name string, cfg *config.Config) {
		if cfg.StrictPrefixes = "lock:"; name == "eu1" {
			cfg.CompatibleWith = held
		}
	}
	inSiteWith(t, 3, Options{Seed: *simSeed, Configure: configure}, func(s *siteRun) {
		s.want("eu2", setStockPrefix, "-ERR strict-prefixes is refused until all nodes of the cluster run this release")
		s.awaitFinding("eu2", "--strict-prefixes at eu1, eu2, eu3 has no effect")
		s.wantPrefixes("", s.Names()...)
		held = ""
		s.restart("eu1")
		s.await("eu1", getPrefixes, "[strict-prefixes lock:]")
		s.awaitNoFindings("eu2")
		s.want("eu2", setStockPrefix, "OK")
	})
}

func TestStrictPrefixesNeedHomes(t *testing.T) {
	const needsHome = "the cluster has strict-prefixes"
	inSite(t, 3, nil, func(s *siteRun) {
		s.want("eu1", setStockPrefix, "OK")
		s.wantReplyWith("eu2", "DCLUSTER SITE ADD us HOME none", "-", needsHome)
		s.liftPrefixes("eu1")
		s.addSite("us", 3)
		s.setHome("eu")
		s.wantReplyWith("eu1", setStockPrefix, "-ERR strict-prefixes is refused", "site home 1-15 SITE")
		s.wantPrefixes("", "eu1")

		s.await("us1", "DCLUSTER SITE HOME us DATABASES 1-15", "All sites refuse")
		s.await("eu1", setStockPrefix, "OK")
		s.wantPrefixes("stock:", s.Names()...)
		s.wantReplyWith("us2", "DCLUSTER SITE HOME none DATABASES 3", "-", needsHome)

		s.cut("eu")
		s.wantReplyWith("us1", "DCLUSTER SITE HOME us DATABASES 0 FORCE", "Site us takes the home", "strict keys too")
	})
}

func TestStrictKeysAreNotEvicted(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		value := strings.Repeat("v", 1000)
		count := func(pattern string) int { return len(strings.Fields(strings.Trim(s.do("eu1", "KEYS "+pattern), "[]"))) }
		s.want("eu1", "CONFIG SET max-data 100kb maxmemory-policy allkeys-lru", "OK")
		s.each("eu1", 150, "SET early:# "+value) // the evictor's sweep begins without the prefix
		s.want("eu1", setStockPrefix, "OK")
		s.each("eu1", 50, "SET stock:# "+value)
		s.each("eu1", 300, "SET cache:# "+value)
		if stock, cache := count("stock:*"), count("cache:*"); stock != 50 || cache > 100 {
			t.Fatalf("%d of 50 strict keys are left, and %d of 300 others", stock, cache)
		}
		s.want("eu1", "SET stock:brief v PX 100", "OK")
		s.await("eu1", "GET stock:brief", "(nil)")

		stored := 50
		for ; !strings.HasPrefix(s.do("eu1", fmt.Sprint("SET stock:", stored, " ", value)), "-OOM"); stored++ {
			if time.Sleep(100 * time.Millisecond); stored > 200 {
				t.Fatal("a node that is full of strict keys does not answer OOM")
			}
		}
		s.awaitFinding("eu1", "with nothing to evict")
		if stock := count("stock:*"); stock != stored {
			t.Fatalf("%d of %d strict keys are left", stock, stored)
		}

		s.liftPrefixes("eu1") // the sweep has to read the slots again in which it has found nothing
		s.await("eu1", "SET cache:0 "+value, "OK")
		if count("stock:*") == stored {
			t.Error("the keys that are no longer strict are still spared")
		}
	})
}
