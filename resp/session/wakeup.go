package session

import (
	"net"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
)

// Wakeup lets other goroutines interrupt a blocked client, which sleeps in a read of its socket. A
// wake-up that comes while the client is awake is remembered, so none is lost.
type Wakeup struct {
	Command *command.Blocking // what the client waits for

	mu      sync.Mutex
	socket  net.Conn // whose read is to be interrupted; nil: the client does not sleep
	woken   bool
	unblock Unblock
}

// Unblock is how CLIENT UNBLOCK ends a wait.
type Unblock uint8

// The ways to unblock a client.
const (
	NotUnblocked Unblock = iota // the client only looks at its keys again
	UnblockTimeout
	UnblockError
)

// Wake interrupts the client's sleep. Any goroutine may call it.
func (w *Wakeup) Wake(how Unblock) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.woken = true; how != NotUnblocked {
		w.unblock = how
	}
	if w.socket != nil {
		w.socket.SetReadDeadline(time.Unix(1, 0))
	}
}

// Arm lets Wake interrupt the next read of the socket. It returns false if Wake was called since the
// last Disarm: then the client must not sleep.
func (w *Wakeup) Arm(socket net.Conn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.woken {
		w.socket = socket
	}
	return !w.woken
}

// Disarm ends a sleep. It reports whether Wake was called, and whether by CLIENT UNBLOCK.
func (w *Wakeup) Disarm() (woken bool, how Unblock) {
	w.mu.Lock()
	defer w.mu.Unlock()
	woken, w.woken, w.socket = w.woken, false, nil
	return woken, w.unblock
}
