// Command bench measures dynaring, and compares it with Kvrocks and Redis on one machine.
// It must see dynaring only through its ports, and import none of its packages but launch and netlab.
//
// It is a module of its own, so that the server does not depend on its libraries. Build it with
// `make servers build benchtool` and run it from the root of the repository:
//
//	bin/bench -markdown                                 # the headline table
//	bin/bench -requests -rows '^HGET' -profile DIR      # some kinds of request, with CPU profiles
//	bin/bench -only dynaring -beside OLD -loads SET/16  # a change, against the program without it
//	bin/bench -uncached 16 -loads GET -profile DIR      # data beyond the cache, with a CPU profile
//	bin/bench -help                                     # the other measurements
//
// Imports point down this list:
//
//	compare     systems side by side, in turns
//	regress     where a new program is worse than an old one
//	commands    kinds of commands on one cluster
//	operations  bulk loads, backups, joins, repairs, and the paper's figures
//	endurance   whether results stay right and costs level, while keys age and nodes come and go
//	eviction    a bounded cache: its size, its rate and its hit rate
//	sites       two sites, and the link between them
//	pgo         the profile for the compiler
//	suite       every kind of request, with its data, for compare and regress
//	system      starts dynaring, Kvrocks and Redis
//	load        generates requests, and times them
//	measure     options, medians and tables
//	process     groups of processes: their processor time, memory and I/O
package main
