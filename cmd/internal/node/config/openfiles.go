package config

import "log/slog"

// The limit of open files is divided: one share for the store's SSTables, one for peer
// connections (an eighth, and at least minReservedFiles), and the rest for clients. Otherwise
// clients could use up the descriptors that the store needs.
const (
	maxTables        = 1000 // SSTables and blob files that the store keeps open
	tableShare       = 4    // but at most one file in tableShare
	nodeShare        = 8
	minReservedFiles = 64
	preauthShare     = 32 // within nodeShare: for strangers on the peer port, and again on the gossip port
)

// PreauthFiles returns how many of the process's open files (0: no limit) the connections that
// have not authenticated may take on one port between nodes.
func PreauthFiles(limit int) int { return (max(limit, 0) + preauthShare - 1) / preauthShare }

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
	clients = max(1, clients-c.SentinelConns(limit))
	if c.MaxClients > clients {
		log.Warn("fewer clients than --max-clients can connect: the process may not open enough files (ulimit -n, LimitNOFILE)",
			"clients", clients, "max-clients", c.MaxClients, "open-files", limit)
		c.MaxClients = clients
	}
	return tables, clients
}
