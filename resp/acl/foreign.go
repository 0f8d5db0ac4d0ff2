package acl

import (
	"slices"
	"strings"
)

// Redis 8 and Valkey 9 have commands and categories that no node has. A rule about one grants and
// forbids nothing here, and is kept as it is. Any other unknown name is refused: it may be a
// misspelling of a command that was to be forbidden.
var (
	foreignCategories = strings.Fields("array bloom cms cuckoo json search tdigest timeseries topk")

	// foreignPrefixes begin the commands of the modules that come with these servers.
	foreignPrefixes = strings.Fields("_ft. bf. cf. cms. ft. json. search. tdigest. timeseries. topk. ts.")

	foreignCommands = strings.Fields(`
		arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset
		arnext arop arring arscan arseek arset
		vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim
		clusterscan increx trimslots xnack client|capa client|import-source script|show
		cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots
		cluster|migration cluster|slot-stats cluster|syncslots
		commandlog commandlog|get commandlog|help commandlog|len commandlog|reset
		hotkeys hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop`)
)

// isForeignCommand reports whether only Redis 8 or Valkey 9 has a command. name is in lower case.
func isForeignCommand(name string) bool {
	return slices.Contains(foreignCommands, name) || !strings.ContainsAny(name, separators) &&
		slices.ContainsFunc(foreignPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
