// Package compiler translates Lua 5.1 into the register code of package vm, in linear time and
// within the memory limit of the thread that asks for it.
//
// Local variables live in the lowest registers of a function, in the order of their declaration.
// Temporaries are allocated above them, as a stack.
//
// Where the Lua manual leaves the order of evaluation open, the code must behave as that of Lua 5.1:
// an operand that is a local variable is read when the operation runs, after all other operands, and
// a multiple assignment stores from right to left.
package compiler
