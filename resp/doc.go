// Package resp serves Redis clients: it speaks the Redis protocol, keeps a session for each
// connection, and counts and times what clients do.
//
// The files, in the order in which a command passes through them:
//
//	listener.go accepts clients: client limit, protected mode. putoff.go answers them while the node
//	            cannot open its data yet
//	parting.go  sends clients of the cluster view to other nodes when this node stops;
//	            farewell.go then ends the connections
//	conn.go     reads from a client, and cuts the bytes into whole commands (frame.go, inline.go)
//	session.go  the state of a connection: protocol, authentication, quorums
//	row.go      the table of all commands (table_*.go): lookup, arity
//	command.go  how a command returns its reply, as a Go value; how other packages add commands:
//	            package admin has those for administrators
//	batch.go    a pipeline: its commands on keys run together (coordinator.Pipeline) and are
//	            answered in order. merge.go makes one reply of those to a command's keys
//	chunked.go  sends a large reply while it is made; spool.go keeps one whose length is not known yet;
//	            external.go runs SORT and SUNION on keys that are too large for memory
//	special.go  extra steps for subscribers, monitors and CLIENT PAUSE
//	blocked.go  clients that wait for a key, with the commands behind that
//	caching.go  which keys clients may cache; invalidate.go tells them of changes
//	script.go   runs a script as a transaction; script_line.go finds those that share one (script_share.go);
//	            script_keys.go shows KEYS and its like what the script has written
//	slots.go    the cluster view: who leads and who owns a slot, when a client is redirected
//	cmd_*.go    handlers of the commands that are not on single keys; target.go is the other server
//	            that MIGRATE gives keys to
//	timing.go   how long commands took: for the counts of each command (measure.go), the slow
//	            log (slowlog.go) and the latency monitor (latency.go)
//	settings.go what an administrator may change while the server runs
//	reply.go    RESP2 and RESP3; errors.go: errors, in Redis's words
//
// The files that a published message passes through on its way to a subscriber:
//
//	spread.go   from the publisher's node to the subscribers of all nodes
//	hub.go      who subscribed to what on this node; monitor.go: who watches commands
//	notify.go   events of keys, which the nodes publish themselves
//	push.go     which messages a client gets
//	outbox.go   what is on its way to one client, its replies too; room.go: how much may wait
//	client.go   what other connections can see of a connection, and how they end it
//
// Package coordinator/command has the commands on keys, and the arity, keys and documentation
// of all commands. The [Backend] decides which node runs a command.
//
// The package never lets a length that a client sent decide how much memory is
// taken, never drops a connection for an unknown command or a bad argument,
// never makes a client wait for another client that does not read, and never shows a
// client the text of an internal error.
package resp
