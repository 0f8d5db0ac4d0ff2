package measure

import (
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
)

// Options say how a measurement is taken.
type Options struct {
	Binary   string         // of dynaring
	Beside   []string       // other binaries of dynaring, which comparisons add as systems
	Rounds   int            // figures are medians over them
	Turn     time.Duration  // how long one system gets one load in a round
	Clients  int            // connections
	Members  int            // of dynaring in a comparison; 0: as many as there are replicas
	Spread   bool           // a comparison connects to all of dynaring's nodes, not to one
	Unsynced bool           // no system syncs a write before it answers
	Size     int            // keys, elements or MiB, as the measurement's flag says
	Only     string         // a part of the name of what is to be measured
	Loads    []string       // of a comparison, as SET or GET/16; none: all
	Rows     *regexp.Regexp // chooses requests of the suite by their names; nil: all
	Within   time.Duration  // the suite shortens its turns to end within this time; 0: it does not
	TLS      *tls.Config    // of clients; if it is set, systems open their ports for TLS and Sentinel too
	Data     DataSet        // of a comparison beyond the cache
	Profiles string         // a folder for CPU profiles of a comparison's loads; empty: none are taken
	Cut      time.Duration  // how long the link between two sites is cut before they catch up
	Hosts    []*netlab.Host // over which a system's nodes are spread; none: they run on loopback
	Env      []string       // is added to the environment of a system's nodes
	Markdown bool
	Port     int    // the first that servers use
	Dir      string // for data and logs; it is gone in the end
	Log      string // a file that gets the nodes' logs instead
}

// DataSet describes data that outgrow the cache.
type DataSet struct {
	Times     int  // the size of the values together, relative to the cache
	ValueSize int  // bytes
	Hashes    bool // the values are fields of hashes, not strings
	Disk      bool // reads wait for the disk, instead of being served by the page cache
}

// AllTurns returns the length of one turn of each round together.
func (o Options) AllTurns() time.Duration { return time.Duration(o.Rounds) * o.Turn }

// PrintTable prints a table whose first row is its header.
func (o Options) PrintTable(rows [][]string) { WriteTable(os.Stdout, rows, o.Markdown) }

// WriteTable writes a table whose first row is its header.
func WriteTable(w io.Writer, rows [][]string, markdown bool) {
	if !markdown {
		t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
		for _, row := range rows {
			fmt.Fprintln(t, strings.Join(row, "\t"))
		}
		t.Flush()
		return
	}
	for i, row := range rows {
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			fmt.Fprintln(w, "|"+strings.Repeat("---|", len(row)))
		}
	}
}

// Median returns the median; of an even number of values, the upper one.
func Median(all []float64) float64 {
	if len(all) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(all))[len(all)/2]
}
