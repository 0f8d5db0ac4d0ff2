package probe

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
)

const (
	// timeout bounds a probe. It is below that of the image's health check, so that the container
	// engine records our message and not its own.
	timeout = 4 * time.Second
	// maxResponse bounds the body that is read, in bytes.
	maxResponse = 1 << 20
)

// Command returns `dynaring probe`.
func Command(stdout io.Writer) *ffcli.Command {
	fs := flag.NewFlagSet("dynaring probe", flag.ContinueOnError)
	ready := fs.Bool("ready", false, "ask whether the node can serve every key, not only whether it is alive")
	file := fs.String("config", "", "`FILE` the node's configuration file")
	return &ffcli.Command{
		Name:       "probe",
		ShortUsage: "dynaring probe [--ready] [URL]",
		ShortHelp:  "Check a node's health: the exit code is 0 if it is good, else 1.",
		LongHelp: `URL is the node's HTTP port, as in http://10.0.0.1:8379. Without it, the port is found
as serve finds it: from DYNARING_HTTP_ADDR or DYNARING_ADDR, and the file of --config or
DYNARING_CONFIG. No password is needed, and http:// also works if the port has TLS.
A URL that ends in /ready?rollout asks whether the node has caught up since its start.`,
		FlagSet: fs,
		Exec: func(ctx context.Context, args []string) error {
			target, err := findPort(args, *file)
			if err != nil {
				return err
			}
			if *ready {
				target.Path = "/ready"
			} else if target.Path != "/ready" {
				target.Path = "/health"
			}
			answer, err := askNode(ctx, target)
			if err == nil {
				fmt.Fprintln(stdout, answer)
			}
			return err
		},
	}
}

// findPort returns the URL of the HTTP port: the argument if there is one, else the configured one.
func findPort(args []string, file string) (*url.URL, error) {
	switch len(args) {
	case 0:
		addr, err := configuredAddr(file)
		return &url.URL{Scheme: "http", Host: addr}, err
	case 1:
		return parseURL(args[0])
	}
	return nil, errors.New("give one URL at most, after the flags")
}

// parseURL accepts a URL or HOST:PORT. Its error does not quote the text, which may hold a password.
func parseURL(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("write the URL of the node's HTTP port, as in http://127.0.0.1:8379")
	}
	return u, nil
}

// configuredAddr returns where to reach the HTTP port of a node that has this environment and file.
func configuredAddr(file string) (string, error) {
	var s settings.Settings
	fs := flag.NewFlagSet("dynaring serve", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	s.Register(fs)
	var args []string
	if file != "" {
		args = []string{"--config", file}
	}
	if err := ff.Parse(fs, args, s.Sources(fs)...); err != nil {
		return "", err
	}
	s.Resolve(fs)
	s.Node.DataDir = "." // or Complete would search for it
	c, err := s.Node.Complete()
	if err != nil {
		return "", err
	}
	if c.HTTPAddr == config.HTTPOff {
		return "", errors.New("--http-addr is off, so the node cannot be probed: set it to 127.0.0.1:8379")
	}
	host, port, err := net.SplitHostPort(c.HTTPAddr)
	if err != nil {
		return "", fmt.Errorf("--http-addr %q: write it as host:port", c.HTTPAddr)
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1" // a wildcard listener accepts IPv4, also on [::]
	}
	return net.JoinHostPort(host, port), nil
}

// askNode returns the node's status and reason: as text if the probe passes, else as the error.
func askNode(ctx context.Context, target *url.URL) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return "", err
	}
	// The zero Transport ignores HTTP_PROXY, which container engines set for every process.
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: timeout}
	response, err := client.Do(request)
	if err != nil {
		return "", fmt.Errorf("no answer from the HTTP port %s: %w; if the node has another one "+
			"(by default its client port + 2000), give its URL, or its file, as in "+
			"--config /etc/dynaring/node.toml",
			target.Host, cmp.Or(errors.Unwrap(err), err))
	}
	defer response.Body.Close()
	var c health.Condition
	if json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(&c) != nil || c.Status == "" {
		return "", fmt.Errorf("%s is not the HTTP port of a node: it answers %s without a status",
			target.Host, response.Status)
	}
	answer := c.Status
	if c.Reason != "" {
		answer += ": " + c.Reason
	}
	if response.StatusCode != http.StatusOK {
		return "", errors.New(answer)
	}
	return answer, nil
}
