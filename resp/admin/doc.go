// Package admin implements the commands for administrators: settings (CONFIG), statistics
// (INFO, MEMORY, SLOWLOG, LATENCY), persistence (SAVE), membership (DCLUSTER), and the replicas
// of a key (DEXPLAIN, DPEEK). The node passes its rows to the server, which does not import
// this package.
//
//	table.go    all commands of the package, as rows of type dispatch.Command
//	config.go   CONFIG's parameters and their values: config_params.go lists them,
//	            config_check.go validates new values, settings.go turns them into
//	            dispatch.Settings, config_safeguard.go refuses what the node would not keep,
//	            and config_effect.go logs those that have no effect
//	info.go     INFO's sections; info_fields.go has their fields
//	members.go  DCLUSTER, DEXPLAIN and DPEEK, which the node answers
//	workload.go DCLUSTER TRAFFIC, HOTKEYS, BIGKEYS and SLOWLOG
//	latency.go  LATENCY; graph.go draws its samples
//
// The package never touches a connection, and measures nothing itself: it shows what package
// stats has counted.
package admin
