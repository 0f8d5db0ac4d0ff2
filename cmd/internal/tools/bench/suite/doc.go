// Package suite is the table of every kind of request that users send: each type of data, small and large, through each
// port, and the command line's tools. Package compare ranks its rows beside Kvrocks and Redis, and package regress
// compares them with an older program.
//
//	rows.go    the table
//	data.go    the keys that its rows need
//	row.go     what a row is
//	target.go  prepares a system for a row, and sends it
//	tools.go   runs backup, restore and copy
//
// A row must name all data that it needs, so that it can run alone. It must never use them up, and each of its writes must
// change something, because Kvrocks skips writes that do not.
package suite
