package frame

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"
)

//go:embed *.html
var templates embed.FS

// The templates are parsed at their first use, as most runs of the program show no page.
var (
	layoutTemplate  = sync.OnceValue(func() *template.Template { return Parse(templates, nil, "layout.html") })
	messageTemplate = sync.OnceValue(func() *template.Template { return Parse(templates, nil, "message.html") })
	loginTemplate   = sync.OnceValue(func() *template.Template { return Parse(templates, nil, "login.html") })
)

// Layout writes responses: a page's content, with the header and the menu around it.
type Layout struct {
	node, version string
	pages         []Page
	log           *slog.Logger
}

// NewLayout returns the layout of a node's console.
func NewLayout(node, version string, pages []Page, log *slog.Logger) *Layout {
	return &Layout{node: node, version: version, pages: pages, log: log}
}

// User is who a page is shown to.
type User struct {
	Name      string
	CanLogOut bool
}

// Message is shown in place of a page.
type Message struct {
	Status      int
	Title, Text string
	Detail      string        // in the node's own words; may be empty
	Refresh     time.Duration // how often the browser tries again; 0: never
	IsBelow     bool          // it follows a page's content
}

// LoginForm is the state of the login form.
type LoginForm struct {
	Status  int
	Problem string // with the last attempt; may be empty
	User    string // of the last attempt
	Next    string // the page that follows
}

// document is the data of layout.html. Strangers get one without the node, the user and the menu.
type document struct {
	Title, Node, Version string
	Root                 string // the relative address of the first page
	User                 User
	Menu                 []menuEntry
	Refresh              time.Duration
	Content              template.HTML
}

type menuEntry struct {
	Name, Text string // Name is relative to the root
	Current    bool
}

// WritePage shows a page with the data that it has loaded, or explains why it has not.
func (l *Layout) WritePage(w http.ResponseWriter, r *http.Request, p Page, user User, data any, err error) {
	doc := document{Title: p.Title, Node: l.node, Version: l.version, User: user, Refresh: p.Refresh}
	for _, other := range l.pages {
		if other.Menu != "" {
			doc.Menu = append(doc.Menu, menuEntry{other.Path[1:], other.Menu, other.Path == p.Path})
		}
	}
	if err == nil {
		l.writeDocument(w, r, http.StatusOK, doc, section{p.Template, data})
		return
	}
	m := explainError(err, user)
	if _, m.IsBelow = errors.AsType[Incomplete](err); m.IsBelow {
		l.writeMessage(w, r, doc, m, section{p.Template, data})
	} else {
		l.writeMessage(w, r, doc, m)
	}
}

// WriteMessage shows a message to somebody who has not logged in.
func (l *Layout) WriteMessage(w http.ResponseWriter, r *http.Request, m Message) {
	l.writeMessage(w, r, document{Title: m.Title, Refresh: m.Refresh}, m)
}

// WriteLogin shows the login form.
func (l *Layout) WriteLogin(w http.ResponseWriter, r *http.Request, form LoginForm) {
	if !WantsHTML(r) && form.Status != http.StatusOK {
		http.Error(w, cmp.Or(form.Problem, "Log in with a user and its password (Basic authentication)."), form.Status)
		return
	}
	l.writeDocument(w, r, form.Status, document{Title: "Log in"}, section{loginTemplate(), form})
}

// WantsHTML reports whether a request is a browser's. Other programs get errors as plain text.
func WantsHTML(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }

func (l *Layout) writeMessage(w http.ResponseWriter, r *http.Request, doc document, m Message, above ...section) {
	if !WantsHTML(r) {
		http.Error(w, strings.TrimSpace(fmt.Sprintf("%s. %s\n%s", m.Title, m.Text, Text(m.Detail))), m.Status)
		return
	}
	l.writeDocument(w, r, m.Status, doc, append(above, section{messageTemplate(), m})...)
}

// section is a part of a document's content.
type section struct {
	template *template.Template
	data     any
}

// writeDocument renders all of a response before it sends any, so that an error leaves no half page.
func (l *Layout) writeDocument(w http.ResponseWriter, r *http.Request, status int, doc document, content ...section) {
	var main, whole bytes.Buffer
	var err error
	for _, s := range content {
		err = cmp.Or(err, s.template.Execute(&main, s.data))
	}
	if err == nil {
		doc.Root = rootOf(r)
		doc.Content = template.HTML(main.String()) // html/template has escaped it
		err = layoutTemplate().Execute(&whole, doc)
	}
	if err != nil {
		l.log.Error("a page of the console cannot be rendered", "page", doc.Title, "err", err)
		http.Error(w, "This page cannot be rendered: see the node's log.", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	whole.WriteTo(w)
}

// rootOf returns the address of the first page, relative to a request's. Only a path without a page has several levels.
func rootOf(r *http.Request) string {
	return cmp.Or(strings.Repeat("../", max(0, strings.Count(r.URL.EscapedPath(), "/")-1)), "./")
}

// NoPage is the message for [ErrNoPage].
var NoPage = Message{Status: http.StatusNotFound, Title: "There is no such page", Text: "Check the address, or choose a page in the header."}

// explainError returns the message for a page that could not be loaded.
func explainError(err error, user User) Message {
	if errors.Is(err, ErrNoPage) {
		return NoPage
	}
	if bad, ok := errors.AsType[BadRequest](err); ok {
		return Message{Status: http.StatusBadRequest, Title: "This request is not valid", Text: string(bad)}
	}
	m := Message{Status: http.StatusServiceUnavailable, Detail: err.Error()}
	_, notServing := errors.AsType[NotServing](err)
	switch reply, _ := errors.AsType[ReplyError](err); {
	case reply.Code() == "NOPERM":
		m.Status, m.Title = http.StatusForbidden, "You may not see this page"
		m.Text = fmt.Sprintf("The user %s lacks a permission that it needs. Log in as another user, or ask for the permission (ACL SETUSER).", Text(user.Name))
	case reply.Code() == "LOADING", notServing:
		m.Title, m.Text = "This node is not accepting commands", "Try again shortly, or open the console of another node."
	case errors.Is(err, context.DeadlineExceeded):
		m.Title, m.Text = "This page took too long", "The node is busy. Try again shortly."
	default:
		m.Title, m.Text = "A command has failed", "The overview says whether all is well."
	}
	return m
}
