package coordinator

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// disk is a node's disk in memory: it can be slow, full and failing.
type disk struct {
	vfs.FS

	mu    sync.Mutex
	delay time.Duration // of a sync
	read  time.Duration // of a read
	full  bool
	fails bool // each sync
}

// minFree is what a node wants to be free.
const minFree = 1 << 20

func newDisk() *disk {
	d := &disk{}
	d.FS = errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			d.mu.Lock()
			delay, fails := d.delay, d.fails
			d.mu.Unlock()
			if time.Sleep(delay); fails {
				return errorfs.ErrInjected
			}
		case errorfs.OpFileReadAt:
			d.mu.Lock()
			delay := d.read
			d.mu.Unlock()
			if delay > 0 {
				time.Sleep(delay)
			}
		}
		return nil
	}))
	return d
}

func (d *disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	u := vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 39, UsedBytes: 1 << 39}
	if d.full {
		u.AvailBytes = minFree / 2
	}
	return u, nil
}

// setRead says how long reads of tables take from now on.
func (d *disk) setRead(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.read = delay
}

// setSync says how long a node's syncs take from now on.
func (r *rig) setSync(name string, delay time.Duration) {
	d := r.nodes[name].disk
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delay = delay
}

// failSyncs has all further syncs of a node fail.
func (r *rig) failSyncs(name string) {
	d := r.nodes[name].disk
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails = true
}

// setFull fills a node's disk, or gives it room again, and waits until the node
// has noticed.
func (r *rig) setFull(name string, full bool) {
	d := r.nodes[name].disk
	d.mu.Lock()
	d.full = full
	d.mu.Unlock()
	time.Sleep(5 * time.Second)
}
