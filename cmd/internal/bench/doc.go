// Command bench compares three-node clusters with Redis and etcd on one machine. It starts all
// systems and loads them one after another, in rounds, so that drift in the machine's speed
// affects them alike; figures are medians over the rounds. It must see dynaring only through
// its ports, and never import its packages.
//
// It is a module of its own, so that the server does not depend on a plotting library. Build it
// with `make benchtool` and run it from the root of the repository:
//
//	bin/bench -binary bin/dynaring -rounds 5 -markdown
//
// compare.go has the rounds and the tables, systems.go starts the systems, and load.go is the
// load generator. Most other files implement one flag each, which selects another measurement:
// see bin/bench -help. etcdload, a further module, is optional and loads etcd.
package main
