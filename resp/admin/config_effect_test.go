package admin

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
)

// logged returns an Admin, and its log.
func logged(t *testing.T, o Options) (*Admin, *bytes.Buffer) {
	t.Helper()
	log := new(bytes.Buffer)
	o.Now, o.Logger = time.Now, slog.New(slog.NewTextHandler(log, nil))
	a, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return a, log
}

// otherValue returns a valid value of p that is not its default, if there is one.
func otherValue(p *parameter) (string, bool) {
	n, _ := strconv.ParseInt(p.byDefault, 10, 64)
	candidates := append(strings.Split(p.choices, ", "), strconv.FormatInt(n-1, 10), strconv.FormatInt(n+1, 10), yes, no,
		"normal 1mb 0 0", "KEA", "900 1", "0 1 2", "allkeys-lfu", "1mb")
	for _, text := range candidates {
		if value, err := p.parse(p.byDefault, text); err == nil && value != p.byDefault && text != "" {
			return text, true
		}
	}
	return "", false
}

// clusterParameters holds the parameters of the cluster that have been set.
type clusterParameters maxdata.Parameters

func (c clusterParameters) SetFile(file maxdata.Parameters) { maps.Copy(c, file) }

func (c clusterParameters) Set(_ context.Context, changes maxdata.Parameters) error {
	maps.Copy(c, changes)
	return nil
}

func (clusterParameters) SetLocally(maxdata.Parameters) (func(), bool) { return nil, false }

func (c clusterParameters) Parameters() maxdata.Parameters {
	all := maxdata.Defaults().Parameters()
	maps.Copy(all, c)
	return all
}

// Every parameter either changes what the server goes by, or is answered with a line in the log.
func TestNoParameterIsIgnoredSilently(t *testing.T) {
	t.Parallel()
	outsideSettings := []string{"loglevel", "latency-tracking-info-percentiles"} // the log and INFO read them
	for _, p := range parameters() {
		value, ok := otherValue(p)
		if !ok && p.name != "activedefrag" { // it refuses its other value
			t.Errorf("%s: the test knows no other value", p.name)
		}
		if !ok || p.kind == immutable || p.kind == guarded {
			continue
		}
		cluster := clusterParameters{}
		a, log := logged(t, Options{Cluster: cluster})
		before := a.Settings().Load()
		if err := a.Set([]Parameter{{p.name, value}}); err != nil {
			t.Fatal(err)
		}
		acts := !reflect.DeepEqual(before, a.Settings().Load()) || slices.Contains(outsideSettings, p.name) || len(cluster) > 0
		if acts != slices.Contains(effective, p.name) {
			t.Errorf("%s: has an effect: %v, but the list of effective parameters says otherwise", p.name, acts)
		}
		if !acts && !strings.Contains(log.String(), p.name) {
			t.Errorf("%s %s has no effect, and the log says %q", p.name, value, log)
		}
		if acts && strings.Contains(log.String(), "no effect") {
			t.Errorf("%s %s has an effect, and the log says %q", p.name, value, log)
		}
	}
}

// Each name of a safeguard is that of a parameter, and no earlier safeguard hides it.
func TestSafeguardsNameParameters(t *testing.T) {
	t.Parallel()
	for i, s := range safeguards {
		for pattern := range strings.FieldsSeq(s.names) {
			if !slices.ContainsFunc(parameters(), func(p *parameter) bool {
				return strings.HasPrefix(p.name, strings.TrimSuffix(pattern, "*")) && safeguardOf(p.name) == &safeguards[i]
			}) {
				t.Errorf("%s matches no parameter", pattern)
			}
		}
	}
}

// A safeguard is a warning only while it promises something in vain, at the start as in CONFIG SET.
func TestSafeguardWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		set   []Parameter
		syncs bool
		want  string // in a warning; "": there is none
	}{
		{set: []Parameter{{"maxmemory", "1mb"}}, want: "no keys are evicted"},
		{set: []Parameter{{"maxmemory-policy", "allkeys-lru"}}, want: "until max-data is set"},
		{set: []Parameter{{"evict-databases", "1"}}, want: "evict-databases is set, but no keys"},
		{set: []Parameter{{"maxmemory-policy", "allkeys-lru"}, {"max-data", "1gb"}}},
		{set: []Parameter{{"maxmemory", "0"}, {"maxmemory-policy", "noeviction"}, {"save", ""}, {"tls-port", "0"}, {"hz", "50"}}},
		{set: []Parameter{{"MIN-SLAVES-TO-WRITE", "2"}}, want: "--w"},
		{set: []Parameter{{"tls-port", "7443"}}, want: "not encrypted"},
		{set: []Parameter{{"appendfsync", "always"}}, want: "--durability always"},
		{set: []Parameter{{"appendfsync", "always"}}, syncs: true},
		{set: []Parameter{{"maxmemory-clients", "10%"}}, want: "no limit at all"},
		{set: []Parameter{{"client-output-buffer-limit", "replica 1mb 0 0"}}, want: "class replica"},
		{set: []Parameter{{"client-output-buffer-limit", "pubsub 1mb 0 0"}}},
		{set: []Parameter{{"proto-max-bulk-len", "1gb"}}, want: "512 MiB"},
		{set: []Parameter{{"tls-cert-file", "a.pem"}}, want: "only MIGRATE uses it"},
		{set: []Parameter{{"tls-cert-file", "a.pem"}, {"tls-cluster", "yes"}}, want: "encrypts MIGRATE alone"},
		{set: []Parameter{{"masterauth", "hunter2"}}, want: "--cluster-secret"},
	} {
		_, atStart := logged(t, Options{Parameters: c.set, Process: Process{SyncsEveryWrite: c.syncs}})
		a, later := logged(t, Options{Process: Process{SyncsEveryWrite: c.syncs}})
		for range 2 { // the repetition is not logged
			if err := a.Set(c.set); err != nil {
				t.Fatal(err)
			}
		}
		for _, log := range []string{atStart.String(), later.String()} {
			if strings.Count(log, "level=WARN") != min(len(c.want), 1) || !strings.Contains(log, c.want) || strings.Contains(log, "hunter2") {
				t.Errorf("%v: want %q in one warning, and the log says:\n%s", c.set, c.want, log)
			}
		}
	}
}

func TestTLSPortIsRefused(t *testing.T) {
	t.Parallel()
	s := serve(t, topology.PlainView, Options{})
	s.expect("CONFIG SET timeout 100 TLS-port 7443", "-ERR CONFIG SET failed (possibly related to argument 'tls-port') - "+fixedTLSPort+"\r\n")
	s.expect("CONFIG GET timeout", "*2\r\n$7\r\ntimeout\r\n$1\r\n0\r\n")
	s.expect("CONFIG SET tls-port 0", "+OK\r\n")
}

func TestSaveSaysThatItIsNoBackup(t *testing.T) {
	t.Parallel()
	a, log := logged(t, Options{})
	a.saveNow(nil, nil)
	a.bgSave(nil, nil)
	if strings.Count(log.String(), "write no file") != 1 {
		t.Errorf("the log says:\n%s", log)
	}
}

// A password protects the keys only once every node has it.
func TestPasswordOfOneNode(t *testing.T) {
	t.Parallel()
	a, log := logged(t, Options{})
	caller := &dispatch.Caller{Server: &serve(t, topology.PlainView, Options{}).server.Server, Session: &session.Session{Client: &session.Client{}}}
	caller.Session.LogInAnonymously(caller.Server.Logins)
	if reply := a.configSet(caller, bytes.Fields([]byte("CONFIG SET requirepass hunter2"))); reply != proto.OK {
		t.Fatal(reply)
	}
	if got := log.String(); !strings.Contains(got, "this node alone") || strings.Contains(got, "hunter2") {
		t.Errorf("the log says:\n%s", got)
	}
}

func TestBadBoundsAreExplained(t *testing.T) {
	t.Parallel()
	for p, want := range map[Parameter]string{
		{"max-data", "20"}: "is a unit missing", {"max-data", "1.5gb"}: "fraction", {"evict-databases", "16-20"}: "they are 0 to 15",
	} {
		if _, err := New(Options{Parameters: []Parameter{p}, Now: time.Now}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", p, err)
		}
	}
}
