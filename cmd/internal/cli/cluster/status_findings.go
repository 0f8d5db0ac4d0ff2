package cluster

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

const (
	// maxFindings is how many findings are printed without --verbose. After a join, each member
	// of a large cluster has one.
	maxFindings = 8
	// barWidth is how many characters a progress bar has.
	barWidth = 24
	// defaultWidth is the width of a terminal that does not report its size.
	defaultWidth = 80
	// indent precedes the continuation lines of a finding.
	indent = "    "
)

// statusPrinter prints a status for people.
type statusPrinter struct {
	w       io.Writer
	width   int // of the terminal; 0 for a pipe or a file, where each finding is one line
	verbose bool
}

// terminalWidth returns the number of columns of w, or 0 if it is not a terminal.
func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return 0
	}
	if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
		return width
	}
	return defaultWidth
}

// printStatus prints the findings, the overview and, with --verbose, the details.
func (p statusPrinter) printStatus(s report.Status, found report.Findings) error {
	p.printFindings(s, found)
	if err := p.printOverview(s); err != nil || !p.verbose {
		return err
	}
	return p.printDetails(s)
}

// printFindings prints whether all is well, what to do if not, and the progress of transfers.
func (p statusPrinter) printFindings(s report.Status, found report.Findings) {
	if len(found) == 0 {
		p.printWrapped("", s.Headline(found))
	}
	for i, f := range found {
		if i == maxFindings && !p.verbose {
			fmt.Fprintf(p.w, "  and: %d more; --verbose lists them\n", len(found)-i)
			break
		}
		prefix := "  and: "
		if i == 0 {
			prefix = found.Verdict() + ": "
		}
		p.printFinding(prefix, f)
	}
	for _, note := range s.Notes() {
		p.printWrapped("  note: ", note)
	}
}

// printFinding prints a finding. On a terminal, its command has a line of its own and is never
// wrapped, so that it can be copied.
func (p statusPrinter) printFinding(prefix string, f report.Finding) {
	if p.width == 0 {
		fmt.Fprintln(p.w, prefix+f.String())
		return
	}
	p.printWrapped(prefix, f.Problem)
	switch {
	case f.Transfer != nil && f.Transfer.Done >= 0:
		fmt.Fprintln(p.w, indent+progressBar(f.Transfer.Done), f.Transfer.Numbers())
	case f.Advice != "":
		p.printWrapped(indent, f.Advice)
	}
	if f.Command != "" {
		fmt.Fprintln(p.w, indent+"  "+f.Command)
	}
}

// printWrapped prints a text after a prefix, and breaks it between words to fit the terminal.
func (p statusPrinter) printWrapped(prefix, text string) {
	fmt.Fprintln(p.w, wrapText(prefix+text, indent, p.width))
}

// wrapText breaks a text between words to fit a width other than 0. Further lines begin with margin.
func wrapText(text, margin string, width int) string {
	var lines []string
	words := strings.Split(text, " ")
	line := words[0]
	for _, word := range words[1:] {
		if width > 0 && word != "" && len(line)+1+len(word) > width {
			lines, line = append(lines, strings.TrimRight(line, " ")), margin+word
		} else {
			line += " " + word
		}
	}
	return strings.Join(append(lines, line), "\n")
}

// progressBar draws a share from 0 to 1.
func progressBar(done float64) string {
	full := min(int(done*barWidth), barWidth)
	return "[" + strings.Repeat("#", full) + strings.Repeat(".", barWidth-full) + "]"
}
