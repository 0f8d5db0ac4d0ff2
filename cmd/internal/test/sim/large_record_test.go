package sim

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/test/sim/memdisk"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// narrowConn sends 32 MiB a second.
type narrowConn struct{ net.Conn }

func (c narrowConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * time.Second / (32 << 20))
	return c.Conn.Write(p)
}

// A crash has left a commit record that takes longer than --timeout to copy. It is recovered all the same. The link is slow,
// and not the disk: so large a batch rotates Pebble's log, and a slow sync at that moment would stop the virtual time.
func TestLargeRecordIsRecovered(t *testing.T) {
	const size = 8 << 20
	o := Options{
		WrapPeerConn: func(conn net.Conn) net.Conn { return narrowConn{conn} },
		Configure:    func(_ string, c *config.Config) { c.Timeout = 100 * time.Millisecond },
	}
	inSiteWith(t, 2, o, func(s *siteRun) {
		succeed(s.t, s.Stop("eu1"))
		cell, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 7}, Time: 1}, version.Write{Value: make([]byte, size)})
		succeed(s.t, err)
		key, id, disk := []byte("k"), wire.TxnID{1}, s.Node("eu1").Disk
		cells := []wire.KeyedCell{{Key: wire.Key{Slot: ring.Slot(key), Key: key}, Cell: cell}}
		store, err := storage.Open(storage.Options{Dir: memdisk.DataDir, FS: disk.FS()})
		succeed(s.t, err)
		b := store.NewBatch()
		b.SetCommitRecord(id[:], wire.ApplySize(cells), func(dst []byte) []byte { return wire.AppendApply(dst, cells) })
		succeed(s.t, errors.Join(store.Write(b), store.Close()))

		succeed(s.t, s.Start("eu1"))
		s.await("eu1", "STRLEN k", fmt.Sprint("(integer) ", size))
	})
}
