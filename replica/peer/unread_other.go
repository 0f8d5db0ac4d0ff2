//go:build !unix

package peer

// hasUnread cannot check without reading here, so a reader that is behind counts as silence.
func (l *link) hasUnread() bool { return false }
