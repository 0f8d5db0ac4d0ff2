// Package lua runs the Lua scripts of clients as Redis 7.0 does: EVAL's scripts and FUNCTION's
// libraries. It knows nothing of connections, keys or clusters. An [Engine] is given a script, its
// KEYS and ARGV, and a [Caller] that runs one command; it returns the script's reply.
//
//	engine.go    compiles and runs scripts; cache.go keeps them by their SHA1
//	library.go   FUNCTION's libraries: what they register, and running one of their functions
//	header.go    the line #!lua that names a library, or a script's flags
//	sandbox.go   a Lua machine with everything that a script finds in it; sandboxes are reused
//	redis.go     the table redis
//	reply.go     from Redis's replies to Lua's values; answer.go: back
//
// The language is implemented by the packages below this one:
//
//	syntax     text to syntax tree
//	compiler   syntax tree to register code
//	vm         values, tables, the interpreter, cancellation and the memory limit
//	stdlib     string, table, math, os, coroutine, bit, struct, cjson, cmsgpack
//	number     C's number formats and mathematical functions
//
// Scripts store their results, so a difference from Redis is wrong data. The reference is therefore
// redis-server and not the Lua manual: the order of pairs, the length of a list with holes, the order
// of evaluation and the texts of errors are Redis's. TestRandomPrograms compares the two.
//
// Nothing of a script may be left in its sandbox for the next one. The package never lets a script
// see files, the network, the clock or another script's values.
package lua
