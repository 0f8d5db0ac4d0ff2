package report

import (
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// In a reply, a struct is a map of its tagged fields, a duration is milliseconds, and a bool is
// "yes" or "". A tag is the field's name in the reply, and at most one option:
//
//	omitzero  the field is left out if it is zero
//	own       the field is -1 or null if the member did not answer

// Reply returns the status as the reply of DCLUSTER STATUS.
func (s Status) Reply() any { return encodeValue(reflect.ValueOf(s)) }

// Parse reads the reply of DCLUSTER STATUS. It ignores fields that a newer release has added.
func Parse(reply any) (s Status, _ error) {
	fields, err := ParseRecord(reply)
	if err == nil {
		_, err = ParseRecords(fields.Value("members"))
	}
	if err == nil {
		decodeValue(reflect.ValueOf(&s).Elem(), reply)
	}
	return s, err
}

func encodeValue(v reflect.Value) any {
	switch value := v.Interface().(type) {
	case string, int, int64:
		return value
	case bool:
		if value {
			return "yes"
		}
		return ""
	case float64:
		return strconv.FormatFloat(value, 'f', 1, 64)
	case time.Duration:
		return value.Milliseconds()
	case Observation:
		return []string{value.By, value.State}
	}
	if v.Kind() == reflect.Slice {
		items := make([]any, v.Len())
		for i := range items {
			items[i] = encodeValue(v.Index(i))
		}
		return items
	}
	m, _ := v.Interface().(Member)
	var fields proto.Map
	for i := range v.NumField() {
		switch name, option := tagOf(v, i); {
		case name == "", option == "omitzero" && v.Field(i).IsZero():
		case option == "own" && !answered(m):
			fields = append(fields, name, unknownValue(v.Field(i)))
		default:
			fields = append(fields, name, encodeValue(v.Field(i)))
		}
	}
	return fields
}

// decodeValue sets v from a part of a reply. What is missing, or has another type, reads as zero.
func decodeValue(v reflect.Value, reply any) {
	items, _ := itemsOf(reply)
	switch to := v.Addr().Interface().(type) {
	case *string:
		*to = Text(reply)
	case *int, *int64:
		n, _ := strconv.ParseInt(Text(reply), 10, 64)
		v.SetInt(n)
	case *bool:
		*to = Text(reply) != ""
	case *float64:
		*to, _ = strconv.ParseFloat(Text(reply), 64)
	case *time.Duration:
		ms, _ := strconv.ParseInt(Text(reply), 10, 64)
		*to = time.Duration(ms) * time.Millisecond
	case *Observation:
		if len(items) == 2 {
			*to = Observation{Text(items[0]), Text(items[1])}
		}
	default:
		if v.Kind() == reflect.Struct {
			decodeStruct(v, reply)
			return
		}
		v.Grow(len(items))
		v.SetLen(len(items))
		for i, item := range items {
			decodeValue(v.Index(i), item)
		}
	}
}

func decodeStruct(v reflect.Value, reply any) {
	fields, _ := ParseRecord(reply)
	for i := range v.NumField() {
		name, option := tagOf(v, i)
		if value := fields.Value(name); name != "" && value != nil {
			decodeValue(v.Field(i), value)
		} else if option == "own" {
			decodeValue(v.Field(i), unknownValue(v.Field(i)))
		}
	}
}

func tagOf(v reflect.Value, field int) (name, option string) {
	name, option, _ = strings.Cut(v.Type().Field(field).Tag.Get("reply"), ",")
	return name, option
}

// unknownValue returns what a reply has for a field that a member did not report.
func unknownValue(field reflect.Value) any {
	switch {
	case field.CanInt():
		return -1
	case field.Kind() == reflect.Slice:
		return proto.NullArray{}
	}
	return nil
}
