package leadership

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// The encoding of peer.KindLeadership. Numbers without a size are varints.
//
//	stamp    start 8, epoch, revoked
//	slots    n, n × slot 2
//	epochs    n, n × (node as bytes, epoch)
//	message  kind 1, stamp, slots, since, subject as bytes, of, ring, n, n × absent node as bytes, revocations as epochs
//	answer   ok 1, reaches 1, retired 1, stamp, slots, handovers, revocations as epochs, contenders as epochs,
//	         n, n × process
//	process  node as bytes, epoch, start 8

// AppendStamp appends the encoding of a Stamp.
func AppendStamp(dst []byte, s Stamp) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, s.Start)
	dst = binary.AppendUvarint(dst, uint64(s.Epoch))
	return binary.AppendUvarint(dst, uint64(s.Revoked))
}

// ReadStamp reads what AppendStamp has written.
func ReadStamp(r *codec.Reader) Stamp {
	return Stamp{Start: r.Uint64(), Epoch: Epoch(r.Uint()), Revoked: Epoch(r.Uint())}
}

// Encode returns the encoding of the message.
func (m Message) Encode() []byte {
	b := AppendStamp([]byte{byte(m.Kind)}, m.Stamp)
	b = AppendSlots(b, m.Slots)
	b = binary.AppendVarint(b, m.Since)
	b = codec.AppendBytes(b, m.Subject)
	b = binary.AppendUvarint(b, uint64(m.Of))
	b = binary.AppendUvarint(b, m.Ring)
	b = binary.AppendUvarint(b, uint64(len(m.Absent)))
	for _, node := range m.Absent {
		b = codec.AppendBytes(b, node)
	}
	return appendEpochs(b, m.Revocations)
}

// DecodeMessage reads a Message, which does not alias b.
func DecodeMessage(b []byte) (m Message, ok bool) {
	r := codec.Read(b)
	m.Kind, m.Stamp, m.Slots = Kind(r.Byte()), ReadStamp(&r), SlotsOf(ReadSlots(&r))
	m.Since, m.Subject, m.Of, m.Ring = r.Int(), string(r.Bytes()), Epoch(r.Uint()), r.Uint()
	for range r.Count(1) {
		m.Absent = append(m.Absent, string(r.Bytes()))
	}
	m.Revocations = readEpochs(&r)
	return m, r.Done() && m.Kind < numKinds
}

// Encode returns the encoding of the answer.
func (a Answer) Encode() []byte {
	b := AppendStamp([]byte{flag(a.OK), flag(a.Reaches), 0}, a.Stamp)
	b = AppendSlots(b, a.Slots)
	b = binary.AppendUvarint(b, a.Handovers)
	b = appendEpochs(appendEpochs(b, a.Revocations), a.Contenders)
	return appendProcesses(b, a.Processes)
}

// DecodeAnswer reads an Answer, which does not alias b.
func DecodeAnswer(b []byte) (a Answer, ok bool) {
	r := codec.Read(b)
	a.OK, a.Reaches, _ = r.Byte() != 0, r.Byte() != 0, r.Byte()
	a.Stamp, a.Slots, a.Handovers = ReadStamp(&r), SlotsOf(ReadSlots(&r)), r.Uint()
	a.Revocations, a.Contenders, a.Processes = readEpochs(&r), readEpochs(&r), readProcesses(&r)
	return a, r.Done()
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}

// AppendSlots appends the encoding of a list of slots.
func AppendSlots(dst []byte, slots []uint16) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(slots)))
	for _, slot := range slots {
		dst = binary.LittleEndian.AppendUint16(dst, slot)
	}
	return dst
}

// ReadSlots reads what AppendSlots has written.
func ReadSlots(r *codec.Reader) []uint16 {
	slots := make([]uint16, r.Count(2))
	for i := range slots {
		slots[i] = r.Uint16()
		r.Check(slots[i] < ring.Slots)
	}
	return slots
}

func appendEpochs(dst []byte, epochs []NodeEpoch) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(epochs)))
	for _, t := range epochs {
		dst = binary.AppendUvarint(codec.AppendBytes(dst, t.Node), uint64(t.Epoch))
	}
	return dst
}

func readEpochs(r *codec.Reader) (epochs []NodeEpoch) {
	for range r.Count(2) {
		epochs = append(epochs, NodeEpoch{string(r.Bytes()), Epoch(r.Uint())})
	}
	return epochs
}

func appendProcesses(dst []byte, processes []Process) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(processes)))
	for _, p := range processes {
		dst = binary.AppendUvarint(codec.AppendBytes(dst, p.Node), uint64(p.Epoch))
		dst = binary.LittleEndian.AppendUint64(dst, p.Start)
	}
	return dst
}

func readProcesses(r *codec.Reader) (processes []Process) {
	for range r.Count(10) {
		processes = append(processes, Process{NodeEpoch{string(r.Bytes()), Epoch(r.Uint())}, r.Uint64()})
	}
	return processes
}
