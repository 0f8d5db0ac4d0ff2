package identity

import (
	"cmp"
	"log/slog"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// NodeName returns the name of a node that was started without --name: its member name if it
// has one, else the host name. member is the name that the startup check found in the
// directory.
func NodeName(store *storage.Store, member string, log *slog.Logger) (string, error) {
	host, err := config.HostName()
	history, e := gossip.StoredHistory(store)
	if e != nil {
		return "", e
	}
	name := cmp.Or(member, joinedAs(history, store.Actor().ID))
	if name == "" {
		return host, err
	}
	if name != host {
		log.Info("using the node name stored in the data directory, which differs from the host name", "name", name, "host", host)
	}
	return name, nil
}

// joinedAs returns the name under which a data directory has joined its cluster; "" if it has not.
func joinedAs(history *ring.History, actor uint64) string {
	for _, event := range history.Events() {
		if event.Kind == ring.Join && event.Actor == actor {
			return event.Name
		}
	}
	return ""
}
