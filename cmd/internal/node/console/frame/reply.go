package frame

import (
	"bufio"
	"bytes"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/resp/decode"
)

// ReplyError is the error reply of a command.
type ReplyError = decode.ReplyError

// DescribeUnanswered says which nodes a reply of DCLUSTER HOTKEYS, BIGKEYS or SLOWLOG leaves out; ""
// if it covers all.
func DescribeUnanswered(reply report.Record) string {
	if silent := reply.Texts("unanswered"); len(silent) > 0 {
		return "No answer from " + strings.Join(silent, ", ") + "."
	}
	return ""
}

// maxReplyDepth is far more than the replies of DCLUSTER nest.
const maxReplyDepth = 32

// decodeReply decodes a reply in RESP2. Its lines may have any length.
func decodeReply(data []byte) (any, error) {
	r := decode.Reader{In: bufio.NewReaderSize(bytes.NewReader(data), len(data))}
	return r.Reply(maxReplyDepth)
}
