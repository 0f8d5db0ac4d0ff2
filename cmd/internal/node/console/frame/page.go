package frame

import (
	"context"
	"errors"
	"html/template"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// LoadTimeout bounds the loading of a page.
const LoadTimeout = 10 * time.Second

// Page is a page of the console.
type Page struct {
	Path  string // "/" and a word of the letters a to z
	Title string
	Menu  string // its entry in the menu; "": none
	// Template renders the content of <main>, with its <h1>, from what Load returns: see [Parse].
	Template *template.Template
	// Load returns the page's data. The user is shown a [BadRequest] or a [ReplyError] in its place, and
	// an [Incomplete] below it.
	Load func(*Request) (any, error)
	// Refresh is how often the browser updates the page in place; 0: never.
	Refresh time.Duration
}

// Parse returns the template in the first file, which may use those that the other files define.
// All may use funcs, and the functions of format.go. It panics if a file is wrong.
func Parse(files fs.FS, funcs template.FuncMap, names ...string) *template.Template {
	return template.Must(template.New(path.Base(names[0])).Funcs(formats).Funcs(funcs).ParseFS(files, names...))
}

// Client runs commands that only read, as the user who asks for a page.
type Client interface {
	// Run returns a command's reply in RESP2.
	Run(ctx context.Context, db uint8, args [][]byte) []byte
	// Allows reports whether the user may run a command.
	Allows(args [][]byte) bool
}

// Rights identify a user, and the permissions that this user has at the moment. Replies depend on both.
type Rights struct {
	User   string
	Digest uint64 // of the user's rules
}

// Request is a user's request for a page.
type Request struct {
	Context context.Context
	Query   url.Values
	DB      uint8 // of the commands that follow
	Client  Client
	Rights  Rights // of the Client

	Databases int    // how many the node has
	Site      string // of the node; "" unless the cluster has several
}

// Do runs a command. Its reply is a string, an int64, a []any of replies, or nil. An error reply is
// returned as a [ReplyError].
func (r *Request) Do(args ...string) (any, error) {
	return decodeReply(r.Client.Run(r.Context, r.DB, toBytes(args)))
}

// Record runs a command whose reply is a map.
func (r *Request) Record(args ...string) (report.Record, error) {
	reply, err := r.Do(args...)
	if err != nil {
		return nil, err
	}
	return report.ParseRecord(reply)
}

// Check returns a [ReplyError] unless the user may run a command. It writes nothing to ACL LOG.
func (r *Request) Check(args ...string) error {
	if r.Client.Allows(toBytes(args)) {
		return nil
	}
	name := strings.ToLower(args[0])
	if name == "dcluster" {
		name += "|" + strings.ToLower(args[1])
	}
	return ReplyError("NOPERM this user has no permissions to run the '" + name + "' command, or to access its keys")
}

func toBytes(args []string) [][]byte {
	converted := make([][]byte, len(args))
	for i, arg := range args {
		converted[i] = []byte(arg)
	}
	return converted
}

// BadRequest says what is wrong with a request's parameters, as a sentence.
type BadRequest string

func (e BadRequest) Error() string { return string(e) }

// Incomplete is the error of a page that is still of use without all of its data, as for its form.
type Incomplete struct{ Cause error }

func (e Incomplete) Error() string { return e.Cause.Error() }
func (e Incomplete) Unwrap() error { return e.Cause }

// ErrNoPage says that a request's path is that of no page.
var ErrNoPage = errors.New("there is no such page")

// NotServing says why the node runs no commands, as while it starts or stops.
type NotServing string

func (e NotServing) Error() string { return string(e) }
