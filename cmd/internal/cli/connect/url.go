package connect

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

const defaultPort = "6379"

// These errors do not quote the value of -a: redis-cli takes the password there, and a URL may
// have one anywhere if it is malformed.
var (
	errAddress = errors.New("-a: write HOST:PORT, [IPV6]:PORT or a URL; a password is given as DYNARING_PASS, or with --pass")
	errScheme  = errors.New("-a: a URL begins with redis://, or with rediss:// for TLS")
	errURL     = errors.New("-a: the URL is malformed: write redis://[USER:PASSWORD@]HOST[:PORT][/DB], an IPv6 host in brackets, " +
		"and percent-encode the password (/ as %2F, ? as %3F, # as %23, % as %25)")
	errURLOptions = errors.New("-a: the URL has options after a ?, which are not read: give them as flags, such as --cacert; " +
		"in a password, write ? as %3F")
)

// databasePath matches the path of a URL: nothing, or the number of a database.
var databasePath = regexp.MustCompile(`^(/\d*)?$`)

// expandNode validates f.Node. If it is a URL, its parts replace the flags that they stand for.
func (f Flags) expandNode() (Flags, error) {
	f.Node = strings.TrimSpace(f.Node)
	switch {
	case strings.Contains(f.Node, "://"):
		return f.expandURL()
	case isSocket(f.Node), isHostPort(f.Node):
		return f, nil
	}
	return f, errAddress
}

// expandURL ignores the number of a database: no subcommand is about a single one.
func (f Flags) expandURL() (Flags, error) {
	u, err := url.Parse(f.Node)
	switch {
	case err != nil:
		return f, errURL
	case u.Scheme != "redis" && u.Scheme != "rediss":
		return f, errScheme
	case u.RawQuery != "":
		return f, errURLOptions
	}
	f.Node = net.JoinHostPort(cmp.Or(u.Hostname(), "127.0.0.1"), cmp.Or(u.Port(), defaultPort))
	bareIPv6 := strings.Contains(u.Hostname(), ":") && !strings.HasPrefix(u.Host, "[")
	if u.Fragment != "" || !databasePath.MatchString(u.Path) || bareIPv6 || !isHostPort(f.Node) {
		return f, errURL
	}
	f.TLS = f.TLS || u.Scheme == "rediss"
	name := u.User.Username()
	password, hasColon := u.User.Password()
	if !hasColon && f.Password == "" {
		name, password = "", name // redis-cli reads redis://WORD@HOST as a password
	}
	f.User, f.Password = cmp.Or(name, f.User), cmp.Or(password, f.Password)
	return f, nil
}

func isSocket(node string) bool { return strings.HasPrefix(node, "/") }

func isHostPort(node string) bool {
	host, port, err := net.SplitHostPort(node)
	if err != nil || strings.ContainsAny(host, "@/ ") {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}
