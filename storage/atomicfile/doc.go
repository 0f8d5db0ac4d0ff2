// Package atomicfile replaces a file that the operator owns, such as the configuration file or the
// ACL file.
//
// It must never leave a file half written, nor readable by more users than before.
package atomicfile
