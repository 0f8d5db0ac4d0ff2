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

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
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
	if p.name == "client-query-buffer-limit" { // values near its default all mean the largest command
		return "1mb", true
	}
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

// Every parameter but the safeguards either changes what the server goes by, or is answered with a line in the log.
func TestNoParameterIsIgnoredSilently(t *testing.T) {
	t.Parallel()
	outsideSettings := []string{"loglevel", HideUserDataName, "latency-tracking-info-percentiles"} // the log and INFO read them
	for _, p := range parameters() {
		value, ok := otherValue(p)
		if !ok && p.name != "activedefrag" { // it refuses its other value
			t.Errorf("%s: the test knows no other value", p.name)
		}
		if _, isSafeguard := safeguards[p.name]; !ok || isSafeguard || p.kind == immutable || p.kind == guarded {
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

// A harmless parameter is logged once, without its value, and is no warning.
func TestHarmlessParametersAreMentioned(t *testing.T) {
	t.Parallel()
	a, log := logged(t, Options{})
	for range 2 {
		if err := a.Set([]Parameter{{"masterauth", "hunter2"}, {"save", "900 1"}}); err != nil {
			t.Fatal(err)
		}
	}
	if got := log.String(); strings.Count(got, "masterauth,save") != 1 || strings.Contains(got, "WARN") || strings.Contains(got, "hunter2") {
		t.Errorf("the log says:\n%s", got)
	}
}

func TestBadBoundsAreExplained(t *testing.T) {
	t.Parallel()
	for p, want := range map[Parameter]string{
		{"max-data", "20"}: "is a unit missing", {"maxmemory", "20"}: "is a unit missing", {"max-data", "1.5gb"}: "fraction",
		{"evict-databases", "16-20"}: "they are 0 to 15",
	} {
		if _, err := New(Options{Parameters: []Parameter{p}, Now: time.Now}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", p, err)
		}
	}
}
