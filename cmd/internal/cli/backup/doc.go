// Package backup is `dynaring backup`. It fetches a cluster's RDB file from one member, checks it
// on its way to a destination, and starts over at another member if the transfer breaks. With
// --verify it reads that backup back, and with --verify-only an existing one.
//
// It must never commit a file whose checksum it has not verified, or exit with 0 without one.
package backup
