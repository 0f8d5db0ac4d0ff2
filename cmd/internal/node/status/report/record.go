package report

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// Unknown is the text of a number that a node does not know.
const Unknown = "-1"

// Record is a map in a reply, in the reply's order.
type Record []Field

// Field is one entry of a [Record].
type Field struct {
	Key   string
	Value any
}

// ParseRecord reads a map reply: alternating keys and values.
func ParseRecord(reply any) (Record, error) {
	items, ok := itemsOf(reply)
	if !ok || len(items)%2 != 0 {
		return nil, unexpectedReply(reply)
	}
	var record Record
	for i := 0; i < len(items); i += 2 {
		key, ok := items[i].(string)
		if !ok {
			return nil, fmt.Errorf("unexpected key of type %T in a reply", items[i])
		}
		record = append(record, Field{key, items[i+1]})
	}
	return record, nil
}

// ParseRecords reads an array of maps.
func ParseRecords(reply any) ([]Record, error) {
	items, ok := itemsOf(reply)
	if !ok {
		return nil, unexpectedReply(reply)
	}
	var records []Record
	for _, item := range items {
		record, err := ParseRecord(item)
		if err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	return records, nil
}

func unexpectedReply(reply any) error {
	return fmt.Errorf("unexpected reply of type %T: is it a dynaring node of this version?", reply)
}

// itemsOf returns the items of an array or a map, whether a client has decoded it from RESP2 or a
// handler has returned it in process.
func itemsOf(value any) ([]any, bool) {
	switch v := value.(type) {
	case []any:
		return v, true
	case proto.Map:
		return v, true
	case []string:
		items := make([]any, len(v))
		for i := range v {
			items[i] = v[i]
		}
		return items, true
	}
	return nil, false
}

// Value returns the value under key; nil if there is none.
func (r Record) Value(key string) any {
	for _, f := range r {
		if f.Key == key {
			return f.Value
		}
	}
	return nil
}

// Text returns the value under key as text; "" if there is none.
func (r Record) Text(key string) string { return Text(r.Value(key)) }

// Number returns the number under key; 0 if it is missing or unknown.
func (r Record) Number(key string) int64 {
	n, err := strconv.ParseInt(r.Text(key), 10, 64)
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// Duration returns the milliseconds under key; 0 if they are missing or unknown.
func (r Record) Duration(key string) time.Duration {
	return time.Duration(r.Number(key)) * time.Millisecond
}

// Texts returns the items of the list under key as text.
func (r Record) Texts(key string) (texts []string) {
	items, _ := itemsOf(r.Value(key))
	for _, item := range items {
		texts = append(texts, Text(item))
	}
	return texts
}

// Record returns the map under key; nil if there is none.
func (r Record) Record(key string) Record {
	record, _ := ParseRecord(r.Value(key))
	return record
}

// Records returns the list of maps under key; nil if there is none.
func (r Record) Records(key string) []Record {
	records, _ := ParseRecords(r.Value(key))
	return records
}

// Text returns a value of a reply as one line, the items of a list with commas between.
func Text(value any) string {
	switch v := value.(type) {
	case nil, proto.NullArray:
		return ""
	case []byte:
		return string(v)
	}
	items, ok := itemsOf(value)
	if !ok {
		return fmt.Sprint(value)
	}
	words := make([]string, len(items))
	for i := range items {
		words[i] = Text(items[i])
	}
	return strings.Join(words, ",")
}
