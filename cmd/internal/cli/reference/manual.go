package reference

import (
	"context"
	"flag"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// ManualCommand returns `dynaring manual`, for the commands below root.
func ManualCommand(stdout io.Writer, root *ffcli.Command, version string) *ffcli.Command {
	return &ffcli.Command{
		Name:       "manual",
		ShortUsage: "dynaring manual",
		ShortHelp:  "Print the manual page, in roff.",
		LongHelp: `The .deb and .rpm packages install it. Otherwise:

  dynaring manual > dynaring.1 && man ./dynaring.1`,
		FlagSet: flag.NewFlagSet("dynaring manual", flag.ContinueOnError),
		Exec: func(_ context.Context, args []string) error {
			if err := cli.NoArgs(args); err != nil {
				return err
			}
			return render(stdout, "manual.tmpl", manual{Version: version, Commands: listCommands(root, root.Name)})
		},
	}
}

// manual is what the template of the manual page knows.
type manual struct {
	Version  string
	Commands []command // the root first
}

// FirstWith returns the first command that has a group of flags. Later commands refer to it.
func (m manual) FirstWith(g group) string {
	for _, c := range m.Commands {
		if slices.ContainsFunc(c.Groups, func(other group) bool { return slices.Equal(other.Flags, g.Flags) }) {
			return c.Path
		}
	}
	return ""
}

var (
	// roffEscaper keeps roff from turning what users paste into typographic characters.
	roffEscaper = strings.NewReplacer(
		`\`, `\e`, `-`, `\-`, `'`, `\(aq`, `"`, `\(dq`, "`", `\(ga`, `~`, `\(ti`, `^`, `\(ha`, `…`, `\&...`,
	)
	leadingDot    = regexp.MustCompile(`(?m)^\.`)
	indentedLines = regexp.MustCompile(`(?m)(?:^ .*\n)+`)
)

// escapeRoff makes a text literal.
func escapeRoff(text string) string {
	return leadingDot.ReplaceAllString(roffEscaper.Replace(text), `\&.`)
}

// formatRoff converts paragraphs. Indented lines are tables or examples, and are not filled.
func formatRoff(text string) string {
	text = indentedLines.ReplaceAllString(escapeRoff(strings.TrimSpace(text))+"\n", ".nf\n$0.fi\n")
	return strings.TrimSpace(strings.ReplaceAll(text, "\n\n", "\n.PP\n"))
}
