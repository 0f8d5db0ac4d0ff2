package userfile

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
)

// seedEvery is how often a seed that the cluster has refused is tried again.
const seedEvery = time.Second

// Run seeds the cluster's users if they have never been changed, and then warns if the file
// differs from them. It returns when that is done, or ctx ends.
func (l *Loader) Run(ctx context.Context) error {
	select {
	case <-l.table.Learnt():
	case <-ctx.Done():
		return nil
	}
	var refusal string // the last one that was logged
	for !l.table.Changed() {
		var retry <-chan time.Time
		if l.hasSeed() {
			err := l.table.Seed(ctx)
			if err == nil {
				l.log.Info("the cluster's users are seeded: from now on, a start does not apply the users of a file")
				break
			}
			if ctx.Err() == nil && err.Error() != refusal {
				refusal = err.Error()
				l.log.Warn("the users of the file hold only on this node until the cluster takes them", "err", err)
			}
			retry = time.After(seedEvery)
		}
		select {
		case <-retry:
		case <-l.reloaded:
		case <-ctx.Done():
			return nil
		}
	}
	l.warnOfDifferences()
	return nil
}

// hasSeed reports whether the initial users differ from those of a node without a file. An empty
// file must not use up the cluster's one seed.
func (l *Loader) hasSeed() bool {
	users, _ := l.table.Users()
	return len(l.parser().Commands.Differences(users, acl.Initial())) > 0
}

// warnOfDifferences names the users that are not as the file says. An ACL file stands for all
// users, lines of the configuration only for those that they name.
func (l *Loader) warnOfDifferences() {
	l.mu.Lock()
	defer l.mu.Unlock()
	users, _ := l.table.Users()
	names := l.parser().Commands.Differences(l.last.users, users)
	advice := "ACL SAVE writes the cluster's users to the file, ACL LOAD does the reverse"
	if l.source.File == "" {
		named := l.last.names()
		names = slices.DeleteFunc(names, func(name string) bool { return !named[name] })
		advice = "to apply a line, change it while the node runs and send SIGHUP; else remove it while the node is stopped"
	}
	if len(names) > 0 && !l.source.Generated {
		l.log.Warn("the cluster's users differ from the file, and the cluster wins: "+advice, "file", l.source.name(), "users", listNames(names))
	}
}
