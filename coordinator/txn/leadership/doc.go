// Package leadership sees to it that updates that must run alone do so: an INCR, an LPOP or a transaction depends on what
// is there, so two nodes must not carry out two of them on one slot at the same time.
//
// Each node looks by itself who is to lead a slot, and for a moment after every change two may find different nodes.
// So a node that is sent such an update first asks the slot's other owners for the lead. They give it as soon as the
// updates that they have begun are over. From then on nobody has to be asked, until another node wants the lead. If
// two want it at the same time, the one that has waited for longer gets it first (Ricart and Agrawala, 1981).
//
// The package must never do I/O, wait, or know who owns a slot.
package leadership
