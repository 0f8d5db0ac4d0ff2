package resp

import "github.com/dynaring/dynaring/resp/dispatch"

// trackQueued records the keys that the commands of a MULTI are about to read. A key has to be tracked
// before it is read, so CLIENT TRACKING and CLIENT CACHING run here, and not after the commit like other
// commands without keys. undo takes them back if the transaction does not commit.
func (b *batch) trackQueued(commands []dispatch.Invocation) (undo func()) {
	ss := b.ss
	mode, caching := ss.Cache.Mode(), ss.CachingNow
	for i, c := range commands {
		switch {
		case c.Denied != nil:
		case c.Command.Name == "client|tracking" || c.Command.Name == "client|caching":
			ss.CachingNext = ss.CachingNow
			answered := *c.Command
			answered.Run = dispatch.Always(b.call(c.Command, c.Args))
			commands[i].Command = &answered
			ss.CachingNow, ss.CachingNext = ss.CachingNext, false
		case ss.Tracking:
			b.TrackReads(c.Command, c.Args)
		}
	}
	if now := ss.Cache.Mode(); now != nil && now.OptOut { // a script before CLIENT CACHING NO has yet to read
		ss.CachingNow = caching
	}
	return func() {
		if ss.Cache.Mode() != mode {
			b.s.Tracker.Restore(ss.Cache, mode)
			ss.Tracking = mode != nil
			b.hooked = b.needsHooks()
		}
	}
}
