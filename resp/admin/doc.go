// Package admin has the commands by which people look after a server: what it is set to (CONFIG,
// ACL), what it does and how long that takes (INFO, MEMORY, SLOWLOG, LATENCY), whether its data is
// on disk (SAVE), who the members of the cluster are (DCLUSTER), and what they hold of a key
// (DEXPLAIN). Package resp carries them out like its own, and knows nothing of this one.
//
//	table.go    all commands of the package. Each is a function of its arguments and of the
//	            client that has sent it, and returns the reply as a Go value: see resp.Command
//	config.go   CONFIG's parameters and their values: config_params.go lists them,
//	            config_check.go checks new values, settings.go makes resp.Settings of them,
//	            config_effect.go says which have no effect, and logs that
//	info.go     INFO's sections; info_fields.go: what is in them; keyspace.go: how many keys
//	members.go  DCLUSTER and DEXPLAIN, which the node answers
//	latency.go  the latency monitor; graph.go draws its samples
//
// The package never touches a connection, and measures nothing on the way of a command: it shows
// what resp has counted.
package admin
