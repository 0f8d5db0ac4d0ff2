package transport

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
)

const (
	maxPacket  = 4 << 10  // bytes; nodes send up to 1,400
	maxMessage = 20 << 20 // bytes in a stream, as in memberlist: room for the largest history
	maxNodes   = 4096     // listed in a push/pull
	chunkSize  = 4 << 10  // bytes that are allocated at a time
)

// The first byte of memberlist's messages, as far as the types matter here:
//
//	ping      [0][map]
//	push/pull [6][map: Nodes, UserStateLen][map]×Nodes [UserStateLen bytes]
//	compound  [7][count 1B][length 2B BE]×count [message]×count
//	user      [8][map: UserMsgLen][UserMsgLen bytes]
//	compress  [9]…
//	encrypted [10][length 4B BE][cipher 1B]…     in a stream
//	          [cipher 1B]…                       in a packet
//	checksum  [12][CRC 4B][message]
//
// The maps are MessagePack, with short keys and no nesting.
const (
	typePing      = 0
	typePushPull  = 6
	typeCompound  = 7
	typeUser      = 8
	typeCompress  = 9
	typeEncrypted = 10
	typeChecksum  = 12
	typeLabel     = 244

	// cipherGCM is the only cipher that nodes use. The byte is not authenticated, and memberlist
	// panics if a recorded message is sent again as cipher 0, whose padding it trusts.
	cipherGCM = 1
)

var errMalformed = errors.New("not a message that a node sends")

// acceptsPacket reports whether a packet is safe to hand to memberlist.
func acceptsPacket(b []byte, encrypted bool) bool {
	switch {
	case len(b) == 0 || len(b) > maxPacket:
		return false
	case encrypted:
		return b[0] == cipherGCM
	case b[0] == typeChecksum && len(b) > 5:
		b = b[5:]
	}
	return isUncompressed(b)
}

// isUncompressed reports whether memberlist will find nothing to decompress in a message.
func isUncompressed(b []byte) bool {
	if len(b) < 2 || b[0] != typeCompound {
		return len(b) > 0 && b[0] != typeCompress && b[0] != typeLabel
	}
	end := 2 + 2*int(b[1])
	if len(b) < end {
		return false
	}
	for lengths, parts := b[2:end], b[end:]; len(lengths) > 0; lengths = lengths[2:] {
		n := int(binary.BigEndian.Uint16(lengths))
		if n > len(parts) || !isUncompressed(parts[:n]) {
			return false
		}
		parts = parts[n:]
	}
	return true
}

// readMessage reads the message with which a stream begins. Memory grows with what arrives, not
// with what the lengths claim.
func readMessage(from io.Reader) (net.Buffers, error) {
	r := messageReader{from: from}
	switch r.readUint(1) {
	case typeEncrypted:
		length := r.readUint(4)
		r.check(length > 0 && r.readUint(1) == cipherGCM)
		r.readPayload(length - 1)
	case typePushPull:
		header := r.readMap()
		r.check(header["Nodes"] <= maxNodes)
		for i := uint64(0); i < header["Nodes"] && r.err == nil; i++ {
			r.readMap()
		}
		r.readPayload(header["UserStateLen"])
	case typeUser:
		r.readPayload(r.readMap()["UserMsgLen"])
	case typePing:
		r.readMap()
	default:
		r.check(false)
	}
	if r.err != nil {
		return nil, r.err
	}
	return r.message, nil
}

// messageReader collects a message in chunks, which unlike a growing buffer take hardly more
// memory than has arrived. After the first error it reads nothing more.
type messageReader struct {
	from    io.Reader
	message net.Buffers
	size    uint64
	err     error
}

func (r *messageReader) check(ok bool) {
	if r.err == nil && !ok {
		r.err = errMalformed
	}
}

// read appends n bytes, at most chunkSize, to the message, and returns them; nil after an error.
func (r *messageReader) read(n uint64) []byte {
	if r.check(r.size+n <= maxMessage); r.err != nil {
		return nil
	}
	last := len(r.message) - 1
	if last < 0 || uint64(len(r.message[last]))+n > chunkSize {
		r.message, last = append(r.message, make([]byte, 0, chunkSize)), last+1
	}
	at := len(r.message[last])
	r.message[last], r.size = r.message[last][:at+int(n)], r.size+n
	if _, r.err = io.ReadFull(r.from, r.message[last][at:]); r.err != nil {
		return nil
	}
	return r.message[last][at:]
}

// readPayload appends any number of bytes to the message.
func (r *messageReader) readPayload(n uint64) {
	r.check(n <= maxMessage)
	for ; n > 0 && r.err == nil; n -= min(n, chunkSize) {
		r.read(min(n, chunkSize))
	}
}

// readUint reads a big-endian number of size bytes.
func (r *messageReader) readUint(size uint64) (n uint64) {
	for _, b := range r.read(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

// readMap reads a MessagePack fixmap whose keys are fixstrs, and returns its numbers by key.
func (r *messageReader) readMap() map[string]uint64 {
	numbers := map[string]uint64{}
	head := r.readUint(1)
	r.check(head&0xf0 == 0x80)
	for range head & 0x0f {
		key := r.readUint(1)
		r.check(key&0xe0 == 0xa0)
		name := string(r.read(key & 0x1f))
		numbers[name] = r.readValue()
	}
	return numbers
}

// readValue reads a MessagePack nil, boolean, integer or string. It returns an integer without
// regard to its sign, and otherwise 0.
func (r *messageReader) readValue() uint64 {
	switch head := r.readUint(1); {
	case head < 0x80: // positive fixint
		return head
	case head >= 0xcc && head <= 0xd3: // uint 8 to 64, int 8 to 64
		return r.readUint(1 << ((head - 0xcc) % 4))
	case head&0xe0 == 0xa0: // fixstr
		r.read(head & 0x1f)
	case head >= 0xd9 && head <= 0xdb: // str 8 to 32
		r.readPayload(r.readUint(1 << (head - 0xd9)))
	default:
		r.check(head == 0xc0 || head == 0xc2 || head == 0xc3) // nil, false, true
	}
	return 0
}
