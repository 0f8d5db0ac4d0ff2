package sim

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/storage/stream"
	"github.com/dynaring/dynaring/storage/version"
)

// An append-only stream has the invariants of a list that is only pushed to on the right. So
// the operations on some of these lists are sent as stream commands. Clients also read these
// streams as consumers of a group.

// streamed is the prefix of the keys of streams; it follows the prefix large.
const streamed = "y"

func (o *Op) isStreamed() bool {
	return o.Kind.of() == version.List && strings.HasPrefix(strings.TrimPrefix(o.Key, large), streamed)
}

// stream adds to a stream, or reads all of it.
func (k *worker) stream(key string) *Op {
	key = streamed + key
	if k.chance(40) {
		key = large + key
	}
	if k.chance(20) {
		return &Op{Kind: LRange, Key: key}
	}
	return &Op{Kind: RPush, Key: key, Field: k.element(key)}
}

// streamCommand returns the operation as a stream command.
func (o *Op) streamCommand() []string {
	if o.Kind == RPush {
		return []string{"XADD", o.Key, "*", "e", o.Field}
	}
	return []string{"XRANGE", o.Key, "-", "+"}
}

// parseStream reads all entries, which have to be in order.
func (o *Op) parseStream(reply []any) bool {
	last := stream.ID{}
	for _, e := range reply {
		id, words, err := entryIn(e)
		if err != nil || id.Compare(last) <= 0 || len(words) != 2 {
			return false
		}
		last, o.Values = id, append(o.Values, fmt.Sprint(words[1]))
	}
	return true
}

func entryIn(reply any) (id stream.ID, words []any, err error) {
	parts, _ := reply.([]any)
	if len(parts) < 2 {
		return id, nil, fmt.Errorf("%s is not an entry", FormatReply(reply, nil))
	}
	words, _ = parts[1].([]any)
	id, err = stream.Parse([]byte(fmt.Sprint(parts[0])), 0)
	return id, words, err
}

// streamValues returns the values of a stream's entries in a view.
func streamValues(v version.View) (want []string) {
	for name, value := range v.All() {
		if stream.IsEntry(name) {
			want = append(want, string(bytes.Join(stream.DecodeEntry(value).Pairs()[1:], nil)))
		}
	}
	return want
}

// consume reads a few entries of a stream as a consumer of its group, without acknowledging
// them. It is not part of the history.
func (s *Session) consume(key string) {
	_, _ = s.client.Pipeline(
		[]string{"XGROUP", "CREATE", key, "g", "0", "MKSTREAM"},
		[]string{"XREADGROUP", "GROUP", "g", s.Name, "COUNT", "3", "STREAMS", key, ">"},
	)
}

// checkDelivered has each stream's group read the remaining entries. Then all entries must be
// pending, as none was acknowledged: an entry that is not pending was never delivered.
func (r Run) checkDelivered(c *Cluster, h *History) (broken []string, err error) {
	client := NewClient(c.Net.Host("consumer", "127.0.2.6"), c.Node(c.Names()[0]).Addr(), requestTimeout)
	defer client.Close()
	for _, key := range sortedKeys(byKey(slices.DeleteFunc(h.Ops(), func(o *Op) bool { return !o.isStreamed() }))) {
		_, _ = client.Do("XGROUP", "CREATE", key, "g", "0", "MKSTREAM") // the group nearly always exists
		for {
			reply, err := client.Do("XREADGROUP", "GROUP", "g", "last", "COUNT", "5", "STREAMS", key, ">")
			if err != nil {
				return broken, fmt.Errorf("reading %s: %w", key, err)
			}
			if reply == nil {
				break
			}
		}
		all, err := client.Do("XRANGE", key, "-", "+")
		if err != nil {
			return broken, err
		}
		entries, _ := all.([]any)
		found, err := client.Do("XPENDING", key, "g", "-", "+", strconv.Itoa(math.MaxInt32)) // also those that a lost site has taken along
		if err != nil {
			return broken, err
		}
		pending := FormatReply(found, nil)
		for _, e := range entries {
			r.verdicts.count("delivered entry")
			if id, _, err := entryIn(e); err != nil || !strings.Contains(pending, "["+id.String()+" ") {
				broken = append(broken, fmt.Sprintf("no consumer of %s ever got %s", key, FormatReply(e, err)))
			}
		}
	}
	return broken, nil
}
