// Package leadership is distributed mutual exclusion for slots: only one node at a time runs a
// slot's read-modify-writes, such as INCR, LPOP and transactions.
//
// Each node routes such updates to the slot leader by its own view of the cluster, and for a
// moment after every change two views may differ. So before a node acts as leader, it requests
// leadership from the slot's other owners. An owner grants the request as soon as its own
// updates of the slot have finished. The node then stays leader, without further messages,
// until another node requests the slot. Leadership is not a lease: it has no expiry. Of two
// competing claims the older one wins (Ricart and Agrawala, 1981).
//
// The package must never do I/O, block, or know who owns a slot.
package leadership
