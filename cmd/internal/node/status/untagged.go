package status

import (
	"fmt"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/script/untagged"
)

// UntaggedQueues describes the hot queues without a hash tag that some members report: those that are slow already, and
// all of them. It names keys only to a user who may read all.
func UntaggedQueues(found map[string]Record, user *acl.User) (slow, all []string) {
	var queues []untagged.Queue
	for _, s := range found {
		queues = append(queues, s.Untagged...)
	}
	for _, q := range untagged.Merge(queues) {
		text := fmt.Sprintf("keys in slot %d and others", q.Slot)
		if len(q.Prefix) > 0 && user.MayReadAllKeys() {
			text = "keys that begin with " + quoteName(q.Prefix)
		}
		if all = append(all, text); q.IsSlow {
			slow = append(slow, text)
		}
	}
	return slow, all
}
