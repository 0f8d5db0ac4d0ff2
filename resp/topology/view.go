package topology

// View says how the clients of a listener see the node.
type View uint8

const (
	// PlainView: the node is the whole database.
	PlainView View = iota
	// ClusterView: the node is one member of a Redis Cluster. It redirects clients to
	// other nodes for keys that it does not own, and commands without a key mean the
	// slots that it leads.
	ClusterView
)

// Mode returns the mode that the node reports in INFO and HELLO.
func (v View) Mode() string {
	if v == ClusterView {
		return "cluster"
	}
	return "standalone"
}
