// Package bytesize formats sizes for messages and tables, so that logs, errors and the status all
// show the same size in the same way.
package bytesize
