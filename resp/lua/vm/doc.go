// Package vm is a virtual machine for Lua 5.1: its values, tables, functions and coroutines, and an
// interpreter for the register code that package compiler generates. It has no library functions.
//
//	value.go     values and their conversions
//	table.go     tables, and how they grow
//	code.go      instructions and function prototypes
//	machine.go   the state of one script: cancellation and the memory limit
//	census.go    measures the reachable memory, and clears weak tables
//	thread.go    the value stack and upvalues; coroutine.go: resume and yield
//	call.go      call frames
//	execute.go   the interpreter loop, with the common case of each instruction
//	operate.go   the other cases: coercions and metamethods
//	errors.go    raising and catching errors, and their texts
//	native.go    argument checks and output buffers for native functions
//
// Calls between Lua functions use no Go stack, and coroutines use no goroutines: Lua 5.1 cannot
// yield across a native function. Only a native function or a metamethod that calls Lua again nests
// on the Go stack, at most [MaxNesting] deep.
//
// A Lua error is a Go panic that [Thread.ProtectedCall] recovers. Cancellation and the memory limit
// are a panic that only [Machine.Run] recovers. The package never recovers any other panic.
package vm
