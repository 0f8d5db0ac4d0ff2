package frame

import (
	"bufio"
	"bytes"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/resp/decode"
)

// ReplyError is the error reply of a command.
type ReplyError = decode.ReplyError

// DescribeUnanswered says which nodes a reply of DCLUSTER HOTKEYS, BIGKEYS or SLOWLOG leaves out, and
// why; "" if it covers all.
func DescribeUnanswered(reply report.Record) string {
	outdated := reply.Texts("outdated")
	silent := slices.DeleteFunc(reply.Texts("unanswered"), func(name string) bool { return slices.Contains(outdated, name) })
	var sentences []string
	if len(silent) > 0 {
		sentences = append(sentences, "No answer from "+strings.Join(silent, ", ")+".")
	}
	if len(outdated) > 0 {
		sentences = append(sentences, "The previous release, which does not report this, runs on "+strings.Join(outdated, ", ")+".")
	}
	return strings.Join(sentences, " ")
}

// maxReplyDepth is far more than the replies of DCLUSTER nest.
const maxReplyDepth = 32

// decodeReply decodes a reply in RESP2. Its lines may have any length.
func decodeReply(data []byte) (any, error) {
	r := decode.Reader{In: bufio.NewReaderSize(bytes.NewReader(data), len(data))}
	return r.Reply(maxReplyDepth)
}
