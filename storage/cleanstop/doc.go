// Package cleanstop writes and parses the text of the clean-shutdown marker, which lists the
// size and hash of the store's logs and MANIFEST.
//
// When Pebble cannot read the end of a log or a MANIFEST, it assumes a torn write before a
// crash, which was never acknowledged, and silently drops it. After a crash it can do no
// better. But after a clean stop all of it was acknowledged, and a store that lost it would
// mint the same dots again under the same actor (invariant: unique dots). So the marker records
// what is in these files. Tables need no entry: their blocks have checksums, and the MANIFEST
// has their sizes.
//
// The marker is text: the actor that stopped, a line for each file (name, size, hash), and the
// hash of all that. An incomplete marker counts as none, as after a crash.
//
// The store verifies the marker before it removes it. The marker stays if the files do not
// match, so that the next Open refuses the directory too. A crash after the removal, and before
// anything is written, leaves files that have just been verified.
//
// The package must never write a file, or know of an open store.
package cleanstop
