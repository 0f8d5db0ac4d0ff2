package storage

import (
	"encoding/binary"
	"hash/crc32"
	"sync/atomic"
)

// walFile is a write-ahead log on which Pebble's sync is only a write(2), and the store decides
// when to fsync. All modes but [Always] use it.
//
// Pebble keeps the tail of its log in user space until a commit asks for a sync, and has no call
// that hands the tail to the kernel without one. It also writes nothing during its sync, whereas
// [walFile.fsync] runs beside the writes.
type walFile struct {
	*guardFile
	written, synced atomic.Int64  // offsets in the file
	syncing         chan struct{} // a semaphore, held during an fsync
}

func newWALFile(f *guardFile) *walFile {
	return &walFile{guardFile: f, syncing: make(chan struct{}, 1)}
}

func (f *walFile) Write(p []byte) (int, error) {
	capSyncedOffsets(p, f.synced.Load()) // vfs.File allows a write to change p
	n, err := f.guardFile.Write(p)
	f.written.Add(int64(n))
	return n, err
}

func (f *walFile) Sync() error { return nil }

func (f *walFile) SyncData() error { return nil }

// fsync puts all that has been written on disk. It does nothing after Close.
func (f *walFile) fsync() error {
	f.syncing <- struct{}{}
	defer func() { <-f.syncing }()
	written := f.written.Load()
	if written == f.synced.Load() {
		return nil
	}
	if err := f.guardFile.SyncData(); err != nil {
		return err
	}
	f.synced.Store(written)
	return nil
}

// Close syncs, because Pebble begins the next log then, and recovery accepts a torn tail only in the last one.
func (f *walFile) Close() error {
	_ = f.fsync() // an error has failed the store: see guardFS
	return f.guardFile.Close()
}

// Pebble's log consists of blocks, and a block of chunks. Each write holds whole chunks of one
// block, which may be followed by padding or a trailer that is shorter than a chunk's header:
//
//	checksum (4) | length (2) | type (1) | log number (4) | synced offset (8) | payload
//
// Numbers are little-endian. The checksum is a masked CRC-32C of all that follows the length.
const (
	walBlockBytes  = 32 << 10
	chunkLengthAt  = 4
	chunkTypeAt    = 6
	chunkSyncedAt  = 11
	chunkPayloadAt = 19
)

var chunkCRC = crc32.MakeTable(crc32.Castagnoli)

// capSyncedOffsets lowers the synced offset in each chunk to what is really on disk. Recovery takes a
// gap before that offset for corruption, so a power failure would otherwise leave a directory that
// cannot be opened. The offset is rounded down, because recovery locates a gap only to its block.
func capSyncedOffsets(chunks []byte, synced int64) {
	limit := uint64(synced - synced%walBlockBytes)
	for len(chunks) >= chunkPayloadAt {
		chunk := chunks[:chunkPayloadAt+int(binary.LittleEndian.Uint16(chunks[chunkLengthAt:]))]
		if binary.LittleEndian.Uint64(chunk[chunkSyncedAt:]) > limit {
			binary.LittleEndian.PutUint64(chunk[chunkSyncedAt:], limit)
			crc := crc32.Checksum(chunk[chunkTypeAt:], chunkCRC)
			binary.LittleEndian.PutUint32(chunk, (crc>>15|crc<<17)+0xa282ead8)
		}
		chunks = chunks[len(chunk):]
	}
}
