// Package progress shows how far a long command is: on a terminal as a bar with the rate and the
// time left, elsewhere as a plain line every few seconds. It also formats the summary at the end.
//
// It must never print a control character that it was given: names of keys come from clients, and
// could otherwise command the operator's terminal.
package progress
