package identity

import (
	"io"
	"net"
	"time"
)

const (
	lockPrefix        = "@dynaring/" // an abstract name: it is no file, and goes with the process that has it
	lockAnswerTimeout = 300 * time.Millisecond
)

// ListenAbstract takes the name of a place. It fails with EADDRINUSE if another process on this machine has it.
func ListenAbstract(name string) (net.Listener, error) { return net.Listen("unix", lockPrefix+name) }

// lockHolder returns where the process runs that holds a place on this machine; "" if it does not say.
func lockHolder(name string) string {
	c, err := net.DialTimeout("unix", lockPrefix+name, lockAnswerTimeout)
	if err != nil {
		return ""
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(lockAnswerTimeout))
	addr, _ := io.ReadAll(io.LimitReader(c, 1<<10))
	return string(addr)
}
