// Package membership carries out the operator's membership operations (DCLUSTER INIT, LEAVE,
// REMOVE, REPLACE, SET and PLAN), exchanges the membership history with peers, and handles this
// node's own removal. Package ring computes ownership from the history, and ring/gossip stores and
// spreads it.
//
// A node must never confirm a new history while one of its writes still uses an older one.
package membership
