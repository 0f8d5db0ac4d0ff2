package admin

import "github.com/dynaring/dynaring/resp/dispatch"

// errModules answers the commands that load or unload modules, which dynaring does not have.
// Redis answers with the same error by default.
const errModules = fault(`ERR MODULE command not allowed. If the enable-module-command option is set to "local", you can run it from a local connection, ` +
	`otherwise you need to set this option in the configuration file, and then restart the server.`)

var moduleHelp = dispatch.Help("MODULE",
	"LIST",
	"    Return a list of loaded modules.",
	"LOAD <path> [<arg> ...]",
	"    Load a module library from <path>, passing to it any optional arguments.",
	"LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]",
	"    Load a module library from <path>, while passing it module configurations and optional arguments.",
	"UNLOAD <name>",
	"    Unload a module.")
