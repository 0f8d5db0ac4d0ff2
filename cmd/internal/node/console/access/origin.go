package access

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// proxyHeaders show that a proxy has passed a request on. Their values cannot be trusted.
var proxyHeaders = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-Ip", "Via"}

// IsLocal reports whether a request comes from the node's own machine, and is addressed to it.
func IsLocal(r *http.Request) bool { return fromOwnMachine(r) && namesOwnMachine(r) }

// fromOwnMachine reports whether a request's client runs on the node's machine, and is no proxy.
// By default nginx adds none of proxyHeaders and rewrites Host. But it speaks HTTP/1.0, as no browser
// does, or, in newer releases, drops a browser's Connection header.
func fromOwnMachine(r *http.Request) bool {
	proxied := !r.ProtoAtLeast(1, 1) || r.ProtoMajor == 1 && isBrowser(r) && r.Header["Connection"] == nil ||
		slices.ContainsFunc(proxyHeaders, func(name string) bool { return r.Header[name] != nil })
	return !proxied && isOwnIP(r, remoteAddr(r).AddrPort().Addr())
}

// isBrowser reports whether a request claims to be a browser's for a page.
func isBrowser(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") && strings.Contains(r.Header.Get("Accept"), "text/html")
}

// namesOwnMachine reports whether the Host header is a name that no DNS server can point elsewhere.
// Its port is free, as that of a tunnel differs from the node's.
func namesOwnMachine(r *http.Request) bool {
	host := (&url.URL{Host: r.Host}).Hostname()
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsUnspecified() || isOwnIP(r, ip)
	}
	return strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
}

// isOwnIP reports whether ip is a loopback address, or the address at which a request has arrived.
func isOwnIP(r *http.Request, ip netip.Addr) bool {
	return ip.IsValid() && (ip.IsLoopback() || ip.Unmap() == localAddr(r).Addr().Unmap())
}

// isEmbedded reports whether a page of another site has made a browser send a request, other than
// by a link. That site could not read the response, but could make the node work for it.
func isEmbedded(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document"
}

// remoteAddr returns the client's address, which has no IP if the connection is not TCP.
func remoteAddr(r *http.Request) *net.TCPAddr {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr)
	return net.TCPAddrFromAddrPort(addr)
}

// localAddr returns the address at which a request has arrived; the zero value if it is not TCP.
func localAddr(r *http.Request) netip.AddrPort {
	addr, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return addr.AddrPort()
}
