// Package access decides who a request to the console comes from. Users log in through the
// authenticator of the client ports, with its throttling and its ACL LOG: by a form, which begins a
// session, by Basic authentication, or by a client certificate.
//
// A user that needs no password is served only on the node's own machine, and only under a name of
// that machine: a web site can make a browser send requests to it under the site's own name (DNS
// rebinding). Unlike at the client ports, --protected-mode no does not lift that, because
// firewalls often open the HTTP port to more machines, for its metrics.
//
// The package must never admit anybody before the node knows the cluster's users, and never let a
// session outlast its user or its password. What a user may see is not decided here, but by the
// permissions of each command.
package access
