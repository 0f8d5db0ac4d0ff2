// Package process starts and stops the servers that are measured, and asks Linux for their
// processor time, memory and I/O. No server may outlive the benchmark, however that ends.
package process
