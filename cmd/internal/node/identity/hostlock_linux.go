package identity

import (
	"io"
	"net"
	"time"
)

const (
	lockPrefix        = "@dynaring/" // Linux's abstract socket namespace: no file, released when the process ends
	lockAnswerTimeout = 300 * time.Millisecond
)

// ListenAbstract takes a host lock. It fails with EADDRINUSE if another process on this machine
// holds it.
func ListenAbstract(name string) (net.Listener, error) { return net.Listen("unix", lockPrefix+name) }

// lockHolder returns the client address of the process that holds a lock; "" if it does not
// answer.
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
