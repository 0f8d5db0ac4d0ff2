package overview

import (
	"embed"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/console/ringchart"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

const (
	// refreshInterval is how often a browser asks for the page.
	refreshInterval = 2 * time.Second
	// maxAge is how long all browsers of a user are shown the same view.
	maxAge = 1500 * time.Millisecond
)

//go:embed *.html
var templates embed.FS

// overview loads the page. Each user has a view of their own, because DCLUSTER STATUS names only the keys
// that its user may read. The traffic is shared, so that all users see the same charts.
type overview struct {
	views   frame.Shared[*view]
	traffic frame.Shared[measuredTraffic]
	history trafficHistory // only traffic's load function uses it
}

// Pages returns the overview.
func Pages() []frame.Page {
	o := new(overview)
	return []frame.Page{{
		Path: "/", Title: "Overview", Menu: "Overview", Refresh: refreshInterval, Load: o.load,
		Template: frame.Parse(templates, nil, "overview.html", "ring.html"),
	}}
}

func (o *overview) load(r *frame.Request) (any, error) {
	for _, subcommand := range []string{"STATUS", "RING", "TRAFFIC"} {
		if err := r.Check("DCLUSTER", subcommand); err != nil {
			return nil, err
		}
	}
	return o.views.Get(r, maxAge, o.askCluster)
}

// askCluster runs the commands at the same time, as a frozen member delays each by its timeout.
func (o *overview) askCluster(r *frame.Request) (*view, error) {
	var status report.Status
	var ranges []ringchart.Range
	var traffic measuredTraffic
	var g errgroup.Group
	g.Go(func() (err error) { status, err = askStatus(r); return err })
	g.Go(func() (err error) { ranges, err = askRing(r); return err })
	g.Go(func() (err error) { traffic, err = o.traffic.GetForAllUsers(r, maxAge, o.history.update); return err })
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return newView(status, ranges, traffic), nil
}

func askStatus(r *frame.Request) (report.Status, error) {
	reply, err := r.Do("DCLUSTER", "STATUS")
	if err != nil {
		return report.Status{}, err
	}
	return report.Parse(reply)
}

func askRing(r *frame.Request) ([]ringchart.Range, error) {
	reply, err := r.Do("DCLUSTER", "RING")
	if err != nil {
		return nil, err
	}
	records, err := report.ParseRecords(reply)
	ranges := make([]ringchart.Range, len(records))
	for i, record := range records {
		ranges[i] = ringchart.Range{
			Slots:  int(record.Number("last") - record.Number("first") + 1),
			Owners: listOf[string](record, "owners"), Pending: listOf[string](record, "pending"),
		}
	}
	return ranges, err
}

// listOf returns the items of type T in the array under a key.
func listOf[T any](record report.Record, key string) (list []T) {
	items, _ := record.Value(key).([]any)
	for _, item := range items {
		if v, ok := item.(T); ok {
			list = append(list, v)
		}
	}
	return list
}
