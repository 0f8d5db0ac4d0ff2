package status

import (
	"regexp"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/acl"
)

// quotedName is how errors name a key, or a row that has one. The closing quote is missing if the error was cut.
var quotedName = regexp.MustCompile(`\b(key|row) ("(?:\\.?|[^"\\])*"?)`)

// RedactKeyNames returns a reply without the names of keys that a user may not read. Reports pass on errors, such as why a
// backup has failed. These come from other members as text, and the same text goes to all users.
func RedactKeyNames(reply any, user *acl.User) any {
	if user.MayReadAllKeys() {
		return reply
	}
	switch reply := reply.(type) {
	case string:
		return redactText(reply, user)
	case []string:
		return redactEach(reply, user)
	case []any:
		return redactEach(reply, user)
	case proto.Map:
		return proto.Map(redactEach(reply, user))
	}
	return reply
}

func redactEach[T any](items []T, user *acl.User) []any {
	redacted := make([]any, len(items))
	for i, item := range items {
		redacted[i] = RedactKeyNames(item, user)
	}
	return redacted
}

func redactText(text string, user *acl.User) string {
	return quotedName.ReplaceAllStringFunc(text, func(found string) string {
		parts := quotedName.FindStringSubmatch(found)
		if name, err := strconv.Unquote(parts[2]); err == nil && parts[1] == "key" && user.MayReadKey([]byte(name)) {
			return found
		}
		return parts[1] + " (redacted)"
	})
}
