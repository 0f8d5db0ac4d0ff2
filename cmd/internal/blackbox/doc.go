// Package blackbox holds no code: its tests start real dynaring processes and
// drive them with real clients of Go, JavaScript, Python, PHP, Ruby and C. The
// tests see a node as its users do, through its ports, its exit code and its log,
// and must never import the node's code.
//
// Tests run side by side (machine_test.go). A new one begins with t.Parallel(),
// and starts its nodes in one of two ways:
//
//   - startCluster runs them on loopback, on ports of their own, beside many other
//     tests. It waits for what it wants to see, by eventually, and judges no times.
//   - startLab runs each in a network namespace of its own, beside few others. It
//     is for faults of the network, and for judging how long answers take.
//
// A test that needs the whole machine does not call t.Parallel(): it runs alone,
// before all others. One that waits for long is named in longest, so that it begins early.
package blackbox
