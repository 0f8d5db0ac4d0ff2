package endpoint

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

func TestUnknownServersAreRefused(t *testing.T) {
	t.Parallel()
	for info, want := range map[string]string{
		"version:1.0":                              "no redis_version",
		"redis_version:6.3.4\nrole:arbiter":        "only masters and their replicas",
		"redis_version:7.0.0\nredis_mode:sentinel": "Sentinel",
	} {
		if _, err := describe(connect.Target{}, ParseInfo(info)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", info, err)
		}
	}
}

func TestANodeIsNoReplica(t *testing.T) {
	t.Parallel()
	e, err := describe(connect.Target{}, ParseInfo("redis_version:7.4.7\ndynaring_version:0.10.0\nrole:slave"))
	if err != nil || e.Replica {
		t.Errorf("got %+v, %v", e, err)
	}
}

func TestCountDatabases(t *testing.T) {
	t.Parallel()
	for want := 1; want < 300; want++ {
		if got := countDatabases(func(db int) bool { return db < want }); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
}

func TestMasterOnTheReplicasMachine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ replica, masterHost, want string }{
		{"db1:7000", "127.0.0.1", "db1:6379"},
		{"db1:7000", "db2", "db2:6379"},
		{"127.0.0.1:7000", "::1", "[::1]:6379"},
		{"/run/redis.sock", "localhost", "localhost:6379"},
	} {
		s := Server{connect.Target{}.At(c.replica), Info{"master_host": c.masterHost, "master_port": "6379"}}
		if got := s.master(0).Addr(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestActiveReplicaWithSeveralMasters(t *testing.T) {
	t.Parallel()
	for version, second := range map[string]string{
		"5.3.3": "master_host:b\nmaster_port:2\n",
		"6.2.2": "master_1_host:b\nmaster_1_port:2\n",
	} {
		s := Server{Info: ParseInfo("redis_version:" + version + "\nrole:active-replica\nserver_threads:2\n" +
			"master_host:a\nmaster_port:1\nslave_repl_offset:10\n" + second + "slave_repl_offset:20\n")}
		if e, err := describe(connect.Target{}, s.Info); err != nil || e.Kind() != "KeyDB "+version || !e.Active || e.Replica {
			t.Errorf("it is %+v, %v", e, err)
		}
		if a, b := s.master(0).Addr(), s.master(1).Addr(); a != "a:1" || b != "b:2" {
			t.Errorf("the masters of %s are %s and %s", version, a, b)
		}
		for offsets, want := range map[[2]string]bool{{"10", "20"}: true, {"11", "20"}: false, {"10", "21"}: false} {
			chain := Chain{s, {Info: Info{"master_repl_offset": offsets[0]}}, {Info: Info{"master_repl_offset": offsets[1]}}}
			if s.Info.countMasters() != 2 || s.hasReached(chain) != want {
				t.Errorf("with masters at %v, %s has reached them: %v", offsets, version, !want)
			}
		}
	}
}
