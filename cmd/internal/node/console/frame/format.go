package frame

import (
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// formats are the functions that every template has.
var formats = template.FuncMap{
	"count": anyInt(Count), "bytes": anyInt(Bytes), "duration": Duration, "moment": formatMoment,
	"text": Text, "lines": Lines, "escapeNote": escapeNote,
}

// unknown stands for a negative number, by which replies say that a node has not answered.
const unknown = "–"

// Count formats a number with commas between its thousands.
func Count(n int64) string {
	if n < 0 {
		return unknown
	}
	return humanize.Comma(n)
}

// Bytes formats a size, such as "1.5 MiB".
func Bytes(n int64) string {
	if n < 0 {
		return unknown
	}
	return humanize.IBytes(uint64(n))
}

// anyInt lets a template pass a format an int or an int64.
func anyInt(format func(int64) string) func(any) (string, error) {
	return func(v any) (string, error) {
		switch n := v.(type) {
		case int:
			return format(int64(n)), nil
		case int64:
			return format(n), nil
		}
		return "", fmt.Errorf("%T is no integer", v)
	}
}

// Duration formats a duration in its largest unit, such as "1.2 ms" or "14 min".
func Duration(d time.Duration) string {
	if d < 0 {
		return unknown
	}
	size, unit := time.Microsecond, "µs"
	switch {
	case d >= 48*time.Hour:
		size, unit = 24*time.Hour, "days"
	case d >= time.Hour:
		size, unit = time.Hour, "h"
	case d >= time.Minute:
		size, unit = time.Minute, "min"
	case d >= time.Second:
		size, unit = time.Second, "s"
	case d >= time.Millisecond:
		size, unit = time.Millisecond, "ms"
	}
	n, decimals := float64(d)/float64(size), 0
	if n < 10 {
		decimals = 1
	}
	return strings.TrimSuffix(strconv.FormatFloat(n, 'f', decimals, 64), ".0") + " " + unit
}

// formatMoment formats a time in UTC, so that all nodes and all readers name it alike.
func formatMoment(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
