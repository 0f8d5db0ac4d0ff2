// Package migrate implements MIGRATE, which moves keys to another server with RESTORE.
//
// A key is never deleted here before the target has acknowledged it, and never if another client has
// changed it meanwhile. If the target's answer is lost, both servers have the key.
package migrate
