// Package metrics presents the counters of all layers as Prometheus metrics and as the Dynaring
// section of INFO. A value that appears in both is one line in values.go.
//
// It must never count anything itself: each layer keeps its own counters. The names are a public
// interface.
package metrics
