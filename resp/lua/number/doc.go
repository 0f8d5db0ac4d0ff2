// Package number gives Lua's numbers the behavior that they have in C with the GNU library: how they
// are read and printed, and the results of the mathematical functions.
//
// Go's math package is off by one bit for many everyday arguments (1.05^12, log10 of 1e15), and
// scripts store such results or round them down. glibc rounds correctly for all but about one argument
// in a thousand, so this package calculates with twice the precision and rounds once. Where glibc
// builds a function from a formula (log10, sinh, cosh, tanh), the same formula is used.
//
// Results must not depend on the processor: a product that is then added is wrapped in float64(),
// which forbids the compiler to fuse the two.
package number
