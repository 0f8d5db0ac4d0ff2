package config

import "log/slog"

// Of the files that the process may have open, the store's tables get a part, and other nodes one: an
// eighth, or minReservedFiles. The rest is for clients. Without this, clients could take the files that the
// store needs.
const (
	maxTables        = 1000 // that the store has open at a time
	tableShare       = 4    // or one of so many files, if that is less
	nodeShare        = 8
	minReservedFiles = 64
)

// divideFiles returns how many of n files are for tables, and how many for clients.
func divideFiles(n int) (tables, clients int) {
	tables = min(maxTables, n/tableShare)
	return tables, max(1, n-tables-max(n/nodeShare, minReservedFiles))
}

// FitOpenFiles divides the process's limit of open files (0: none) between the store's tables and
// clients (0: no limit), and lowers MaxClients if necessary.
func (c *Config) FitOpenFiles(limit int, log *slog.Logger) (tables, clients int) {
	if limit <= 0 {
		return maxTables, 0
	}
	tables, clients = divideFiles(limit)
	if c.MaxClients > clients {
		log.Warn("fewer clients than --max-clients can connect: the process may not open enough files (ulimit -n, LimitNOFILE)",
			"clients", clients, "max-clients", c.MaxClients, "open-files", limit)
		c.MaxClients = clients
	}
	return tables, clients
}
