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

// warnOfDifferences names the users that are not as the file says.
func (l *Loader) warnOfDifferences() {
	source, inFile := l.lastRead()
	users, _ := l.table.Users()
	names := slices.DeleteFunc(l.parser().Commands.Differences(inFile, users), func(name string) bool { return !source.covers(name) })
	if len(names) == 0 {
		return
	}
	advice := "ACL LOAD replaces them all with the file's, ACL SAVE does the reverse"
	if source.File == "" {
		advice = "ACL LOAD replaces them all with the file's; else remove its lines"
	}
	l.log.Warn("the cluster's users differ from the file, and the cluster wins: "+advice+". If you are locked out, set --rescue-password",
		"file", source.name(), "users", acl.ListNames(names))
}
