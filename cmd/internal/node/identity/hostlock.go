package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// A duplicate process must also be detected when no other member can tell, because there is
// none or all are down. There are two signals:
//
//   - The host lock: only one process on a machine can hold a member's lock, whichever starts first.
//   - A node with this name answers at the directory's last address. Then this directory is a
//     copy, and the original runs on another machine (see probeOriginal).
//
// An original that starts while its copy runs on another machine is not detected this way.

const lockPoll = 100 * time.Millisecond // between attempts to take a lock that is held

// lockName returns the name of a member's host lock, which is unique across clusters.
func lockName(cluster uint64, name string) string { return fmt.Sprintf("%016x/%s", cluster, name) }

// HostLock is a name that only one process on a machine can hold. The kernel releases it when the
// process ends.
type HostLock struct {
	listen func(name string) (net.Listener, error)
	held   net.Listener // nil: not held
}

// NewHostLock returns a lock that is not held yet. listen is [ListenAbstract], or a test's substitute.
func NewHostLock(listen func(name string) (net.Listener, error)) *HostLock {
	return &HostLock{listen: listen}
}

// tryLock fails with syscall.EADDRINUSE if another process holds the name.
func (l *HostLock) tryLock(name string) (err error) {
	l.held, err = l.listen(name)
	return err
}

// Release releases the lock if it is held. Hold must not be running.
func (l *HostLock) Release() {
	if l.held != nil {
		l.held.Close()
	}
}

// Hold holds a member's lock until ctx ends, and tells every process that wants it this node's
// address. For a new data directory, the startup check has not taken the lock yet.
func (l *HostLock) Hold(ctx context.Context, cluster uint64, name, addr string) {
	for l.held == nil {
		err := l.tryLock(lockName(cluster, name))
		if l.held == nil && !errors.Is(err, syscall.EADDRINUSE) {
			return
		}
		if l.held == nil && wakeup.Sleep(ctx, lockPoll) != nil { // the previous holder is about to stop
			return
		}
	}
	ln := l.held
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		c.SetDeadline(time.Now().Add(time.Second))
		io.WriteString(c, addr)
		c.Close()
	}
}

// lockHost takes this member's host lock, and waits if another process holds it.
func (c *check) lockHost(dir dirState) (err error) {
	lock := lockName(dir.self.Cluster, dir.self.Name)
	for {
		err = c.opt.Lock.tryLock(lock)
		if !errors.Is(err, syscall.EADDRINUSE) {
			return c.ctx.Err() // any other error means that the system has no host locks
		}
		if err := c.waitForOtherProcess(cmp.Or(lockHolder(lock), dir.was.Addr)); err != nil {
			return err
		}
		c.pause(lockPoll)
	}
}

// probeOriginal checks whether the original of this directory still runs at its last peer
// address, and waits for it to end.
func (c *check) probeOriginal(dir dirState) error {
	if dir.was.PeerAddr == "" || dir.was.PeerAddr == c.opt.PeerAddr {
		return nil
	}
	there := func() bool {
		ctx, cancel := context.WithTimeout(c.ctx, checkTimeout)
		defer cancel()
		return peer.DuplicateAt(ctx, c.opt.PeerOptions(dir.self), dir.was.PeerAddr)
	}
	for there() {
		if err := c.waitForOtherProcess(dir.was.Addr); err != nil {
			return err
		}
		c.pause(lockPoll)
	}
	return c.ctx.Err()
}
