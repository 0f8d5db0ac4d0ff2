package progress

import (
	"io"
	"os"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"
)

// barWidth is the most columns that the bar takes. The figures come first on a narrow terminal.
const barWidth = 30

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// canRedraw reports whether w is a terminal that moves its cursor and knows its size.
func canRedraw(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return false
	}
	width, height, err := term.GetSize(int(f.Fd()))
	return err == nil && width > 0 && height > 0
}

// bar is the display for a terminal.
type bar struct {
	w         io.Writer
	container *mpb.Progress
	row       *mpb.Bar
}

func startBar(w io.Writer, read func() reading) *bar {
	var r reading // of the frame that is being drawn: mpb calls title first, and fill last
	title := func(decor.Statistics) string { r = read(); return r.title }
	figures := func(decor.Statistics) string { return r.figures() }
	style := mpb.BarStyle().Build()
	fill := func(w io.Writer, s decor.Statistics) error {
		if r.total <= 0 {
			return nil
		}
		s.Current, s.Total = r.percent(), 100
		return style.Fill(w, s)
	}
	container := mpb.New(mpb.WithOutput(w), mpb.WithWidth(barWidth))
	// Add fails only after the terminal has, and Write then prints without a bar.
	row, _ := container.Add(0, mpb.BarFillerFunc(fill),
		mpb.PrependDecorators(decor.Any(title)), mpb.AppendDecorators(decor.Any(figures)))
	return &bar{w: w, container: container, row: row}
}

func (b *bar) Write(line []byte) (int, error) {
	// The terminal's echo of Ctrl-C may have moved the cursor.
	if _, err := b.container.Write(append([]byte("\r"), line...)); err == nil {
		return len(line), nil
	}
	return b.w.Write(line) // the bar is gone
}

func (b *bar) close() {
	if b.row != nil {
		b.row.Abort(true)
	}
	b.container.Wait()
}
