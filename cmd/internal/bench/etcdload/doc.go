// Command etcdload sends one load to etcd through etcd's own client, and prints the
// measurements as JSON for the command bench. It is a module of its own, so that bench builds
// without etcd. It must never import a package of dynaring.
package main
