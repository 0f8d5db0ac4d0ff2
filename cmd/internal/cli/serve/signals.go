package serve

import (
	"os"
	"os/signal"
	"syscall"
)

// Hangups returns a channel that receives SIGHUP, which no longer ends the process, and a
// function that reports whether the controlling terminal is gone. Under nohup, that function
// always returns false.
func Hangups() (<-chan os.Signal, func() bool) {
	terminal := func() bool {
		tty, err := os.Open("/dev/tty")
		if err == nil {
			tty.Close()
		}
		return err == nil
	}
	needed := terminal() && !signal.Ignored(syscall.SIGHUP)
	c := make(chan os.Signal, 1) // signals coalesce
	signal.Notify(c, syscall.SIGHUP)
	return c, func() bool { return needed && !terminal() }
}
