package sim

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/cmd/internal/node/identity"
)

// This file starts copies of a cluster's disks at other addresses, to test identity fencing.

// Snapshot saves an image of the whole disk, as a snapshot of a virtual machine does.
func (d *Disk) Snapshot() {
	mem := d.Image()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.kept = mem
}

// Rollback returns the disk to the last Snapshot. No node may run on it.
func (d *Disk) Rollback() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.kept == nil {
		return fmt.Errorf("nothing was kept of the disk of %s", d.name)
	}
	d.mu.mem = d.mu.kept.CrashClone(vfs.CrashCloneCfg{})
	return nil
}

// copyOf prefixes the host names of copied nodes. Their node names are those of the originals.
const copyOf = "copy-"

// StartCopies starts a node from each disk snapshot, at other addresses. The copies list each
// other in --join. It returns the errors of those that do not start.
func (c *Cluster) StartCopies() (refused []error) {
	names := slices.DeleteFunc(c.Names(), func(name string) bool {
		d := c.nodes[name].Disk
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.mu.kept == nil
	})
	var join []string
	for i := range names {
		join = append(join, net.JoinHostPort(copyIP(i), gossipPort))
	}
	for i, name := range names {
		n := &Node{Name: name, Disk: NewDisk(name, c.opts.Seed+1), ip: copyIP(i), join: join}
		original := c.nodes[name].Disk
		original.mu.Lock()
		n.Disk.mu.mem = original.mu.kept.CrashClone(vfs.CrashCloneCfg{})
		original.mu.Unlock()
		n.host = c.Net.Host(copyOf+name, n.ip)
		if err := c.run(n); err != nil {
			refused = append(refused, err)
			continue
		}
		c.copies = append(c.copies, n)
	}
	return refused
}

func copyIP(i int) string { return fmt.Sprintf("127.0.5.%d", i+1) }

// StopCopies stops the copies that run, and returns how many did.
func (c *Cluster) StopCopies() (ran int, err error) {
	for _, n := range c.copies {
		n.cancel()
		end := await(n.stopped)
		if copied := (*identity.CopyError)(nil); !errors.As(end, &copied) {
			ran, err = ran+1, errors.Join(err, end)
		}
	}
	c.copies = nil
	return ran, err
}
