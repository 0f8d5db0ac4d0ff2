package admin

// errModules answers the commands that load or unload modules, which dynaring does not have.
// Redis answers with the same error by default.
const errModules = fault(`ERR MODULE command not allowed. If the enable-module-command option is set to "local", you can run it from a local connection, ` +
	`otherwise you need to set this option in the configuration file, and then restart the server.`)
