package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/console/access"
	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

// showLogin shows the form to those who want to be another user.
func (c *Console) showLogin(w http.ResponseWriter, r *http.Request) {
	if _, err := c.guard.Identify(r); err != nil && !errors.Is(err, access.ErrNeedsLogin) {
		c.refuse(w, r, err)
		return
	}
	c.askForLogin(w, r, http.StatusOK, "")
}

// submitLogin begins a session, or ends one if the form's button is "logout".
func (c *Console) submitLogin(w http.ResponseWriter, r *http.Request) {
	if r.PostFormValue("logout") != "" {
		c.guard.LogOut(w, r)
	} else if err := c.guard.LogIn(w, r, r.PostFormValue("user"), r.PostFormValue("password")); err != nil {
		c.refuse(w, r, err)
		return
	}
	w.Header().Set("Location", nextPage(r)) // relative, unlike that of http.Redirect: a proxy may add a prefix
	w.WriteHeader(http.StatusSeeOther)
}

// refuseOtherOrigin answers a form that may come from another site (CSRF). Over plain HTTP, browsers
// send no Sec-Fetch-Site, so the only evidence is that Origin matches Host, which a proxy may rewrite.
func (c *Console) refuseOtherOrigin(w http.ResponseWriter, r *http.Request) {
	m := frame.Message{
		Status: http.StatusForbidden, Title: "This form was sent from another site",
		Text: "Open the console in a tab of its own, and log in there.",
	}
	if r.Header.Get("Sec-Fetch-Site") == "" {
		m.Title = "The Host header does not match the page that sent this form"
		m.Text = "If a reverse proxy is in front of the console, it must pass on the browser's Host header, with its port. " +
			"In nginx, add this next to proxy_pass: proxy_set_header Host $http_host;"
		m.Detail = fmt.Sprintf("Origin: %.200s, but Host: %.200s", r.Header.Get("Origin"), r.Host)
	}
	c.layout.WriteMessage(w, r, m)
}

// explainFailedLogin returns the text above the form after a failed login. The console never asks a
// browser for Basic authentication, so such credentials were probably meant for a proxy.
func explainFailedLogin(r *http.Request, refusal *access.Refusal) string {
	if _, _, basic := r.BasicAuth(); basic && r.Method != http.MethodPost && frame.WantsHTML(r) {
		return "The Authorization header of this request was not accepted. Log in here. If a reverse proxy has a login " +
			`of its own, it should drop that header; in nginx: proxy_set_header Authorization "";`
	}
	return refusal.Advice
}

// askForLogin shows the login form. Programs are also challenged for Basic authentication, but not
// browsers, which would hide the form behind a dialog of their own.
func (c *Console) askForLogin(w http.ResponseWriter, r *http.Request, status int, problem string) {
	if status == http.StatusUnauthorized && !frame.WantsHTML(r) {
		w.Header().Set("WWW-Authenticate", `Basic realm="dynaring", charset="UTF-8"`)
	}
	c.layout.WriteLogin(w, r, frame.LoginForm{Status: status, Problem: problem, User: r.PostFormValue("user"), Next: nextPage(r)})
}

// nextPage returns the page to show after a login, as a relative URL. Whatever the form says, it
// never leads to another site.
func nextPage(r *http.Request) string {
	next := r.URL
	if r.URL.Path == "/login" {
		var err error
		if next, err = url.Parse(r.FormValue("next")); err != nil {
			return "./"
		}
	}
	name := strings.TrimLeft(next.Path, "./")
	if name == "login" || strings.ContainsFunc(name, func(c rune) bool { return c < 'a' || c > 'z' }) {
		return "./"
	}
	return (&url.URL{Path: "./" + name, RawQuery: next.Query().Encode()}).String()
}
