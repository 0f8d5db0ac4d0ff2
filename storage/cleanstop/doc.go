// Package cleanstop makes and reads the text of the marker that a clean stop leaves. The text
// describes the store's files.
//
// When Pebble cannot read the end of a log or a MANIFEST, it takes that for the last write
// before a crash, which was never acknowledged, and goes on without it and without a word.
// After a crash it can do no better. After a clean stop all of it was acknowledged, and a store
// without it would use dots again under the same actor (invariant: unique dots). So the marker of a clean stop
// says what is in these files. Tables need no seal: their blocks have checksums, and the
// MANIFEST has their sizes.
//
// The marker is text: the actor that stopped, a line for each file (name, size, hash), and the
// hash of all that. A marker that is not whole counts as none, as after a crash.
//
// A seal is checked before it is removed. It stays if the files do not match it, so that the
// next open refuses the directory too. A crash after the removal, and before anything is
// written, leaves files that have just been found whole.
//
// # What it must never do
//
// Write anything, or know of a store that is open.
package cleanstop
