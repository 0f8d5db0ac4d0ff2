// Package testenv decides which tests run here. A test says how long it takes ([Medium], [Long]) and
// which programs it needs ([Need], [Program.Need]), and is skipped if it is not asked for or cannot
// run. docs/design/testing.md describes the levels and the variables.
//
// It is in the lowest layer so that every test can use it. The server must never import it.
package testenv
