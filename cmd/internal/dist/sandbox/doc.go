// Package sandbox runs the container image in tests, without a container engine. A container is a
// process in a chroot of the unpacked image, with the image's user, environment and entrypoint, on
// a host of package netlab. A DNS server on that network stands in for those of Docker and
// Kubernetes.
//
// The image is built from the source, unless DYNARING_TEST_IMAGE names one from `make dist`. There
// are no cgroups, no PID namespace and no published ports.
//
// It needs Linux and root, and skips the test otherwise. It must never touch the machine's own
// network or mounts.
package sandbox
