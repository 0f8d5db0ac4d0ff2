// Package process starts and stops the servers that are measured, and asks Linux for their
// processor time and memory. No server may outlive the benchmark, however that ends.
package process
