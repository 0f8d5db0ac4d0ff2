package upgrade

import (
	"context"
	"log/slog"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// RaiseToPreviousFormat gives the data directory at least the format of the previous release. That release's
// features have no gates, so a node must do this before it serves, whatever it knows of the members.
func RaiseToPreviousFormat(store *storage.Store, previous int) error {
	if store.IsReadOnly() {
		return nil
	}
	return store.RaiseFormat(previous)
}

// RaiseFormat gives the data directory the newest format once the upgrade is finished. Until then the previous
// release can open the directory. In a release that stores no new bytes, it returns at once.
func (g *Gate) RaiseFormat(ctx context.Context, store *storage.Store, log *slog.Logger) error {
	for store.Format() < storage.Format {
		changed, retry := g.mesh.Gossip.Changed(), (<-chan time.Time)(nil)
		if g.mayReceiveNewBytes() {
			err := store.RaiseFormat(storage.Format)
			if err == nil {
				log.Info("all members are upgraded: the data directory has a new format, which the previous release refuses", "format", storage.Format)
				return nil
			}
			log.Warn("cannot raise the format of the data directory yet", "err", err)
			retry = time.After(time.Minute)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// mayReceiveNewBytes reports whether the gates of this release are open here, or for good at some member. The latter
// overrules a --compatible-with that came too late: the format must not promise what the rows do not keep.
func (g *Gate) mayReceiveNewBytes() bool {
	for _, m := range g.mesh.View().Members {
		if VersionsOf(m).Oldest >= peer.Newest {
			return true
		}
	}
	return g.Upgraded(peer.Newest)
}
