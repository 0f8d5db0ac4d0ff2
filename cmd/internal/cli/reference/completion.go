package reference

import (
	"context"
	"embed"
	"errors"
	"flag"
	"io"
	"strings"
	"text/template"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

//go:embed templates
var templates embed.FS

// render executes a template. It is parsed here, so that other commands do not pay for that.
func render(w io.Writer, name string, data any) error {
	t, err := template.New(name).Funcs(template.FuncMap{
		"quote":    cli.ShellQuote,
		"zsh":      zshEscaper.Replace,
		"roff":     escapeRoff,
		"roffText": formatRoff,
	}).ParseFS(templates, "templates/"+name)
	if err != nil {
		return err
	}
	return t.Execute(w, data)
}

// zshEscaper escapes a text for a single-quoted specification of _arguments or _describe.
var zshEscaper = strings.NewReplacer(`\`, `\\`, `:`, `\:`, `[`, `\[`, `]`, `\]`, `'`, `'\''`)

// CompletionCommand returns `dynaring completion`, for the commands below root.
func CompletionCommand(stdout io.Writer, root *ffcli.Command) *ffcli.Command {
	return &ffcli.Command{
		Name:       "completion",
		ShortUsage: "dynaring completion bash|zsh",
		ShortHelp:  "Print the completions for a shell.",
		LongHelp: `The .deb and .rpm packages install them. Otherwise, add a line to the shell's startup file:

  eval "$(dynaring completion bash)"    # ~/.bashrc
  eval "$(dynaring completion zsh)"     # ~/.zshrc, after compinit`,
		FlagSet: flag.NewFlagSet("dynaring completion", flag.ContinueOnError),
		Exec: func(_ context.Context, args []string) error {
			if len(args) != 1 || args[0] != "bash" && args[0] != "zsh" {
				return errors.New("name the shell: dynaring completion bash, or dynaring completion zsh")
			}
			return render(stdout, args[0]+".tmpl", listCommands(root, root.Name))
		},
	}
}
