// Package wakeup has the two ways in which a background loop wakes up: after a pause, and by a signal
// from another goroutine. It must never block the sender of a signal, or sleep beyond the end of a context.
package wakeup
