package blackbox

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// TestPrometheusWatchesACluster: with a real Prometheus, every query of the dashboard and the rules
// works, a healthy cluster has no alert, and each fault gives its one alert.
func TestPrometheusWatchesACluster(t *testing.T) {
	t.Parallel()
	program := testenv.Need(t, "prometheus")
	dir := t.TempDir()
	settings := filepath.Join(dir, "node.toml")
	putFile(t, settings, "")
	c := newLab(t, 3, "--min-free-disk", "48MiB")
	n1, n3 := c.n(1), c.n(3)
	n1.args = append(n1.args, "--config", settings)
	n3.mountSmallDisk()
	p := startPrometheus(t, program, c)
	c.found()
	p.awaitAlerts(3) // freshly founded, idle, and without backups

	scheduleBackups := func(folder, every string) {
		putFile(t, settings, fmt.Sprintf("backup-to = %q\nbackup-schedule = %q\n", folder, every))
		n1.hangUp("SIGHUP: the settings were reloaded")
	}
	scheduleBackups(filepath.Join(dir, "backups"), "1h")
	n1.awaitSaveInfo("rdb_saves", "1")
	p.checkQueries(c)
	p.awaitAlerts(3)

	blocked := filepath.Join(dir, "blocked")
	putFile(t, blocked, "a file is in the way")
	scheduleBackups(blocked, "1s")
	filler := n3.fill(diskNeed / 16)
	p.awaitAlerts(3, "DynaringDiskFull n3", "DynaringBackupOld")

	if err := n3.on.Do(func() error { return os.Remove(filler) }); err != nil {
		t.Fatal(err)
	}
	c.n(2).kill()
	p.awaitAlerts(2, "DynaringNodeDown n2", "DynaringBackupOld")

	n1.kill()
	n3.kill()
	p.awaitAlerts(0, "DynaringClusterDown")
}

// dashboard is what the tests read of Grafana's format.
type dashboard struct {
	Templating struct {
		List []struct {
			Type, Name, Query, AllValue string
			IncludeAll                  bool
		}
	}
	Panels []dashboardPanel
}

type dashboardPanel struct {
	Type, Title, Description string
	Targets                  []struct{ Expr, LegendFormat string }
	Panels                   []dashboardPanel // of a collapsed row, which may have no data
}

func readDashboard(t *testing.T) (d dashboard) {
	t.Helper()
	if err := json.Unmarshal([]byte(monitoringFile(t, "dashboard.json")), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// checkQueries waits until every panel has data while clients work, and checks that neither panels
// nor rules name a metric that does not exist.
func (p *prometheus) checkQueries(c *labCluster) {
	p.t.Helper()
	d := readDashboard(p.t)
	var queries []string
	eventually(p.t, "every panel has data", func() error {
		for _, s := range c.nodes {
			_, _ = s.try("SET", "k", "v") // if it fails, a later round brings the data
			_, _ = s.try("GET", "k")
		}
		variables, err := p.resolveVariables(d)
		if err != nil {
			return err
		}
		queries = nil
		for _, panel := range d.Panels {
			for _, target := range panel.Targets {
				if err := p.checkPanelData(variables.Replace(target.Expr), target.LegendFormat); err != nil {
					return fmt.Errorf("%s: %w", panel.Title, err)
				}
				queries = append(queries, target.Expr)
			}
		}
		return nil
	})

	rules, err := p.rules()
	if err != nil {
		p.t.Fatal(err)
	}
	for _, r := range rules {
		queries = append(queries, r.Query)
	}
	var existing []string
	if err := p.get("label/__name__/values", nil, &existing); err != nil {
		p.t.Fatal(err)
	}
	for _, name := range regexp.MustCompile(`\b(?:dynaring|process)_\w+`).FindAllString(strings.Join(queries, " "), -1) {
		if !slices.Contains(existing, name) && !siteMetric.MatchString(name) { // see wantSiteMetrics
			p.t.Errorf("a query names %s, which no node has", name)
		}
	}
}

var (
	labelValuesQuery = regexp.MustCompile(`^label_values\((.+), (\w+)\)$`)
	legendLabel      = regexp.MustCompile(`\{\{(\w+)\}\}`)
)

// resolveVariables gives the dashboard's variables the values that Grafana starts with: all of
// them where that is allowed, else the first.
func (p *prometheus) resolveVariables(d dashboard) (*strings.Replacer, error) {
	pairs := []string{"$__rate_interval", "1m"}
	for _, v := range d.Templating.List {
		if v.Type != "query" {
			continue
		}
		parts := labelValuesQuery.FindStringSubmatch(strings.NewReplacer(pairs...).Replace(v.Query))
		if parts == nil {
			p.t.Fatalf("the variable %s has the query %s", v.Name, v.Query)
		}
		var values []string
		if err := p.get("label/"+parts[2]+"/values", url.Values{"match[]": {parts[1]}}, &values); err != nil {
			return nil, err
		}
		switch {
		case v.AllValue != "":
			values = []string{v.AllValue}
		case len(values) == 0:
			return nil, fmt.Errorf("the variable %s has no value", v.Name)
		case !v.IncludeAll:
			values = values[:1]
		}
		pairs = append(pairs, "$"+v.Name, strings.Join(values, "|"))
	}
	return strings.NewReplacer(pairs...), nil
}

// checkPanelData returns nil if a query has a number, and the labels that its legend shows.
func (p *prometheus) checkPanelData(expr, legend string) error {
	samples, err := p.query(expr)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(samples, func(s promSample) bool { return s.Value[1] != "NaN" }) {
		return fmt.Errorf("%s has no data", expr)
	}
	for _, label := range legendLabel.FindAllStringSubmatch(legend, -1) {
		if samples[0].Metric[label[1]] == "" {
			return fmt.Errorf("%s has no label %s", expr, label[1])
		}
	}
	return nil
}

// TestAlertRules runs Prometheus's own checks, and the scenarios that take hours in real time.
func TestAlertRules(t *testing.T) {
	t.Parallel()
	promtool := testenv.Need(t, "promtool")
	for _, args := range []string{"check config prometheus.yml", "check rules alerts.yml", "test rules alerts_test.yml"} {
		cmd := exec.Command(promtool, strings.Fields(args)...)
		cmd.Dir = filepath.Join(root, monitoringFolder)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", args, err, out)
		}
	}
}

// anchorsOf returns the anchors of a page's sections.
func anchorsOf(t *testing.T, page string) (anchors []string) {
	t.Helper()
	for _, heading := range regexp.MustCompile(`(?m)^##+ (.+)$`).FindAllStringSubmatch(manualPage(t, page), -1) {
		anchors = append(anchors, strings.ToLower(strings.Join(strings.Fields(heading[1]), "-")))
	}
	return anchors
}

// TestAlertsHaveRunbooks: each alert links to a section of a page for operators, and has a scenario.
func TestAlertsHaveRunbooks(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`runbook_url: https://\S+/(docs/operate/[^#\s]+)#(\S+)`)
	rules := strings.Split(monitoringFile(t, "alerts.yml"), "- alert: ")[1:]
	if len(rules) == 0 {
		t.Fatal("no rule was found")
	}
	for _, rule := range rules {
		name, _, _ := strings.Cut(rule, "\n")
		if found := link.FindStringSubmatch(rule); found == nil || !slices.Contains(anchorsOf(t, found[1]), found[2]) {
			t.Errorf("%s links to no section of the manual: %q", name, found)
		}
		if !strings.Contains(monitoringFile(t, "alerts_test.yml"), `alertname="`+name+`"`) {
			t.Errorf("%s fires in no scenario of alerts_test.yml", name)
		}
	}
}

func TestPanelsAreDescribed(t *testing.T) {
	t.Parallel()
	for _, outer := range readDashboard(t).Panels {
		for _, panel := range append(outer.Panels, outer) {
			if panel.Type != "row" && (panel.Description == "" || len(panel.Targets) == 0) {
				t.Errorf("the panel %q lacks a description or a query", panel.Title)
			}
		}
	}
}
