// Package chart holds the tests of the Helm chart in packaging/helm. They render it with helm, and
// run the rendered pods from the real image in package sandbox, with a small stand-in for
// Kubernetes (kubernetes_test.go).
//
// They skip without helm, and must never contact a Kubernetes cluster.
package chart
