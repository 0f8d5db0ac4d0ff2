package settings

import (
	"errors"
	"strings"

	"github.com/dynaring/dynaring/resp/dispatch"
)

// renameFlag is the name of the flag, and of the line of redis.conf. Its values add up.
const renameFlag = "rename-command"

// renames is a flag of comma separated commands, each with its new name unless it is to be disabled.
type renames []dispatch.Rename

func (v *renames) String() string {
	all := make([]string, len(*v))
	for i, r := range *v {
		all[i] = strings.TrimSpace(r.From + " " + r.To)
	}
	return strings.Join(all, ",")
}

func (v *renames) Set(s string) error {
	for item := range strings.SplitSeq(s, ",") {
		switch words := strings.Fields(item); {
		case len(words) > 2:
			return errors.New(`write "FLUSHALL" to disable a command, or "CONFIG NEWNAME" to rename it; separate several by commas`)
		case len(words) == 2:
			*v = append(*v, dispatch.Rename{From: words[0], To: strings.Trim(words[1], `"'`)})
		case len(words) == 1:
			*v = append(*v, dispatch.Rename{From: words[0]})
		}
	}
	return nil
}

// addRename records a line rename-command.
func (c *redisConf) addRename(l redisLine) {
	if len(l.words) != 2 {
		c.errs.add(l.at, `%s takes a command and its new name, or "" to disable it`, renameFlag)
		return
	}
	c.renames = append(c.renames, dispatch.Rename{From: l.words[0], To: l.words[1]})
}
