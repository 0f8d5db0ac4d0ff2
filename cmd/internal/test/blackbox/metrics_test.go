package blackbox

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// scrape is a node's own metrics: the type of each name, and the value of each series. The values include Go's
// memory statistics.
type scrape struct{ types, values map[string]string }

func (s *server) metrics() scrape {
	s.t.Helper()
	// A compressor would add up to a megabyte to the allocations that the node reports.
	transport := &http.Transport{DisableCompression: true, DisableKeepAlives: true}
	if s.from != nil {
		transport.DialContext = s.from.DialContext
	}
	client := http.Client{Transport: transport, Timeout: waitTimeout}
	reply, err := client.Get("http://" + net.JoinHostPort(s.host, strconv.Itoa(s.port+2000)) + "/metrics")
	if err != nil {
		s.t.Fatal(err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		s.t.Fatalf("/metrics: %s, %v\n%s", reply.Status, err, body)
	}
	got := scrape{map[string]string{}, map[string]string{}}
	for line := range strings.Lines(string(body)) {
		switch words := strings.Fields(line); {
		case strings.HasPrefix(line, "# TYPE dynaring_"):
			got.types[words[2]] = words[3]
		case strings.HasPrefix(line, "dynaring_"), strings.HasPrefix(line, "go_memstats_"):
			got.values[strings.Join(words[:len(words)-1], " ")] = words[len(words)-1]
		}
	}
	return got
}

var documentedName = regexp.MustCompile("`(dynaring_[a-z0-9_]+)`")

// namesIn returns the names of metrics, or of INFO's fields, that a piece of the manual has.
func namesIn(text string) (names []string) {
	for _, found := range documentedName.FindAllStringSubmatch(text, -1) {
		names = append(names, found[1])
	}
	return names
}

func wantSameNames(t *testing.T, what string, documented, shown []string) {
	t.Helper()
	for _, name := range documented {
		if !slices.Contains(shown, name) {
			t.Errorf("%s %s is in docs/reference, and an idle node does not have it", what, name)
		}
	}
	for _, name := range shown {
		if !slices.Contains(documented, name) {
			t.Errorf("%s %s is not in docs/reference", what, name)
		}
	}
}

// TestMetricsAreAsDocumented: a node on which nothing has happened yet shows exactly the metrics
// and INFO fields of the manual, and a metric is a counter exactly if its name says so.
func TestMetricsAreAsDocumented(t *testing.T) {
	t.Parallel()
	ofMetrics, _, _ := strings.Cut(manualPage(t, metricsPage), sitesSection) // see wantSiteMetrics
	ofInfo, _, _ := strings.Cut(manualPage(t, infoPage), sitesSection)
	n1 := startCluster(t, 2).n(1)
	got := n1.metrics()
	wantSameNames(t, "the metric", namesIn(ofMetrics), slices.Collect(maps.Keys(got.types)))
	for name, kind := range got.types {
		if (kind == "counter") != strings.HasSuffix(name, "_total") {
			t.Errorf("%s is a %s", name, kind)
		}
	}
	for _, series := range []string{`dynaring_hints_full{owner="n2"}`, `dynaring_handoff_cells_total{owner="n2"}`, "dynaring_damaged_now"} {
		if got.values[series] != "0" {
			t.Errorf("%s is %q", series, got.values[series])
		}
	}

	var fields []string
	for line := range strings.Lines(fmt.Sprint(n1.do("INFO", "dynaring"))) {
		if name, _, _ := strings.Cut(line, ":"); strings.HasPrefix(name, "dynaring_") {
			fields = append(fields, name)
		}
	}
	wantSameNames(t, "the INFO field", namesIn(ofInfo), fields)
}
