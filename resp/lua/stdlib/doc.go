// Package stdlib is the libraries that Redis gives a script, apart from the table redis: the basic
// functions, coroutine, string, table, math, os, bit, struct, cjson and cmsgpack.
//
// No function reaches files, the network or the environment, and only os.clock reads a clock. A
// function whose work grows with its input reports that work and its memory to the thread, so that
// the script can be stopped.
// Every recursion has a limit far below Go's stack.
package stdlib
