// Package report defines the reply of DCLUSTER STATUS ([Status], which codec.go encodes and
// decodes), and interprets it for people: whether all is well, what to do if not, each node's
// state, and the data on the move. `dynaring cluster status` and the console both show its results,
// so the two cannot disagree.
//
// It is a pure function of the reply, which may come from an older or a newer release. It must
// never ask a node, nor import a node's internals.
package report
