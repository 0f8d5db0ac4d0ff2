package access

import (
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/resp/acl/login"
)

const (
	// sessionIdleTime is how long a session lasts without a request.
	sessionIdleTime = 12 * time.Hour
	// maxSessions is how many sessions a node keeps for each user. A further login ends the one
	// that has been idle longest.
	maxSessions = 64
)

// session is a browser's login.
type session struct {
	login    login.Login
	password [sha256.Size]byte // its hash, which the user must still accept
	lastUsed time.Time
}

// sessions are kept by their secret token, and only in memory. The zero value has none.
type sessions struct {
	mu      sync.Mutex
	byToken map[string]*session
}

// begin adds a session, and returns its token.
func (s *sessions) begin(l login.Login, password [sha256.Size]byte, now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byToken == nil {
		s.byToken = map[string]*session{}
	}
	maps.DeleteFunc(s.byToken, func(_ string, old *session) bool { return old.expired(now) })
	var own []string
	for token, other := range s.byToken {
		if other.login.User.Name() == l.User.Name() {
			own = append(own, token)
		}
	}
	if len(own) >= maxSessions {
		delete(s.byToken, slices.MinFunc(own, func(a, b string) int { return s.byToken[a].lastUsed.Compare(s.byToken[b].lastUsed) }))
	}
	token := rand.Text()
	s.byToken[token] = &session{login: l, password: password, lastUsed: now}
	return token
}

// resume returns a session's login with the permissions that its user has now. Unlike a connection,
// a session also ends when its user is disabled or loses the password: CLIENT KILL cannot end it.
func (s *sessions) resume(token string, users *login.Table, now time.Time) (login.Login, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.byToken[token]
	if found == nil {
		return login.Login{}, false
	}
	l, ok := users.Renew(found.login)
	if !ok || !l.User.AcceptsHash(found.password) || found.expired(now) {
		delete(s.byToken, token)
		return login.Login{}, false
	}
	found.login, found.lastUsed = l, now
	return l, true
}

func (s *sessions) end(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byToken, token)
}

func (s *session) expired(now time.Time) bool { return now.Sub(s.lastUsed) > sessionIdleTime }

// cookieName includes the port, because browsers share cookies between the ports of a host, and
// several nodes may run on one.
func cookieName(r *http.Request) string { return "dynaring" + (&url.URL{Host: r.Host}).Port() }

func newCookie(r *http.Request, token string) *http.Cookie {
	return &http.Cookie{
		Name: cookieName(r), Value: token, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https",
	}
}

// tokenOf returns the token of a request's session; "" if it has none.
func tokenOf(r *http.Request) string {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return ""
	}
	return cookie.Value
}
