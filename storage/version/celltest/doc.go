// Package celltest converts cells for tests, which know the form of each cell that they have made.
//
// Its functions panic if a cell has another form, so only tests and their rigs may import it.
package celltest
