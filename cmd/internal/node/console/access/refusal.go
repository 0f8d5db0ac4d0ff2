package access

import (
	"errors"
	"net/http"
)

// ErrNeedsLogin means that a request has no credentials, or that its session has ended.
var ErrNeedsLogin = errors.New("log in with a user and its password")

// Refusal says why a request is not served, in words that a stranger may read.
type Refusal struct {
	Status        int // of the response
	Title, Advice string
}

func (r *Refusal) Error() string { return r.Title + ". " + r.Advice }

var (
	errOtherMachine = &Refusal{
		http.StatusForbidden, "Without a password, the console serves only its own machine",
		"Give the default user a password (--requirepass), or open the console through a tunnel, " +
			"such as ssh -L or kubectl port-forward. A proxy or a port that Docker publishes counts as another machine.",
	}
	errOtherHost = &Refusal{
		http.StatusForbidden, "Without a password, the console does not answer to this host name",
		"Open it as localhost or by the node's IP address, or give the default user a password (--requirepass).",
	}
	errNeedsTLS = &Refusal{
		http.StatusForbidden, "The console needs TLS for other machines",
		"This node's clients use TLS. Start it with --http-auth, and use https://.",
	}
	errNeedsCertificate = &Refusal{
		http.StatusForbidden, "The console needs a client certificate",
		"This node's clients need one (--tls-auth-clients). Start it with --http-auth, and use https://.",
	}
	errEmbedded = &Refusal{
		http.StatusForbidden, "Other sites may not load the console", "Open it in a tab of its own.",
	}
	errLoading = &Refusal{
		http.StatusServiceUnavailable, "This node is not ready yet",
		"It is joining its cluster and fetching the ACL users. The console opens by itself after that.",
	}
	errWrongPassword = &Refusal{
		http.StatusUnauthorized, "Login failed", "The user or the password is wrong, or the user is disabled.",
	}
	errThrottled = &Refusal{
		http.StatusTooManyRequests, "Login failed", "Too many logins from this address have failed. Try again in a few seconds.",
	}
)
