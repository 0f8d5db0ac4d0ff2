package node

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/resp/admin"
)

// Reload applies the settings of next that can change at run time. last are the settings that
// were read before: a setting that is equal in both keeps any value that CONFIG SET has given
// it since. Certificates are always read again. Reload may run concurrently with Run, but not
// with itself.
func (n *Node) Reload(last, next config.Config) error {
	files := next.TLSFiles()
	files.Host = n.cfg.AdvertiseHost
	errs := []error{n.peerTLS.Reload(context.Background(), files, next.PeerTLSTransition)} // first: tls-replication depends on it
	changed := next.ChangedParameters(last, n.notReloaded...)
	n.notReloaded = nil
	for _, together := range changed {
		if err := n.admin.Set(together); err != nil {
			errs, n.notReloaded = append(errs, err), append(n.notReloaded, together...)
		}
	}
	errs = append(errs, n.clientCerts.Refresh(), n.userFile.Reload(next.Users), n.setRescuePassword(next.RescuePassword))
	n.userFile.ReloadPassword(context.Background(), next.Password())
	errs = append(errs, n.backups.Configure(next.Backups))
	if level := n.deps.Process.Level; level != nil && next.LogLevel != last.LogLevel {
		level.Set(next.LogLevel) // CONFIG's loglevel has no word for some levels
	}
	errs = append(errs, n.reloadSecrets(next.Secrets()))
	n.noteTransitions()
	return errors.Join(errs...)
}

// ToDo returns the tasks that `cluster status` reports for this node.
func (n *Node) ToDo() *status.ToDo { return &n.status.ToDo }

// noteTransitions records the settings that must go when their change of the cluster is over.
func (n *Node) noteTransitions() {
	n.ToDo().Set(report.SecondSecret, len(*n.secrets.Load()) > 1)
	n.ToDo().Set(report.TLSTransition, n.peerTLS.Status().Transition)
}

// setRescuePassword applies --rescue-password, and ends the connections of an earlier one.
func (n *Node) setRescuePassword(password string) error {
	if password != "" {
		n.log.Warn("--rescue-password is set, so the user rescue has all permissions at this node: remove it once you are back in")
	}
	n.ToDo().Set(report.RescuePassword, password != "")
	defer n.resp.UsersChanged()
	return n.resp.Logins.SetRescuePassword(password)
}

// clientTLSReloader returns what CONFIG SET calls to change the TLS ports; nil if there are none.
func (n *Node) clientTLSReloader() func(admin.TLSSettings) error {
	if n.clientCerts == nil {
		return nil
	}
	return func(s admin.TLSSettings) error {
		return n.clientCerts.Reload(certs.ClientFiles{TLSSettings: s, Host: n.cfg.TLSHost()})
	}
}

// reloadSecrets switches to new cluster secrets, unless that would cut the node off from its
// current peers.
func (n *Node) reloadSecrets(next [][]byte) error {
	now := *n.secrets.Load()
	switch {
	case slices.EqualFunc(now, next, bytes.Equal):
		return nil
	case len(now) == 0 || len(next) == 0:
		return errors.New("--cluster-secret: nodes with a secret and nodes without do not work together: stop all nodes, and start them again")
	case n.mesh.AnyPeerUp() && len(n.mesh.WithOtherSecret()) == 0 && !slices.ContainsFunc(next, func(s []byte) bool { return bytes.Equal(s, now[0]) }):
		return errors.New("--cluster-secret stays as it was: the other nodes still use it, and this node would lose them. docs/operate/security.md says how to change it in three steps")
	}
	n.secrets.Store(&next)
	n.mesh.Gossip.SetSecrets(next[0], next[1:]...)
	n.log.Info("the cluster secrets have changed", "accepted", len(next))
	return nil
}
