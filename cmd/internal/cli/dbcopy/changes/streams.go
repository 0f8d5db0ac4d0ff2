package changes

import (
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
	"github.com/dynaring/dynaring/storage/rdb"
)

// maxStreams bounds the streams that are watched one by one. Beyond it, any call of groupCommands
// or streamCommands counts as a change of all keys.
const maxStreams = 1 << 16

// streams finds the streams that silent commands have changed, by comparing the source with the
// state that was last copied.
type streams struct {
	copied     map[Key]streamState
	overflowed bool
}

// streamState is what silent commands can change in a stream.
type streamState struct {
	hash      uint64
	hasGroups bool
}

// describeStream takes the last piece of a stream; nil, for one that could not be read, is unlike
// any other. It leaves out times, which a reply gives only as idle times.
func describeStream(s *rdb.StreamData) streamState {
	if s == nil {
		return streamState{hasGroups: true}
	}
	h := xxhash.New()
	fmt.Fprintln(h, s.Last, s.MaxDeleted, s.Added)
	if i := s.Idempotence; i != nil {
		if settings := (rdb.Idempotence{Seconds: i.Seconds, MaxIDs: i.MaxIDs}); !settings.IsDefault() {
			fmt.Fprintln(h, i.Seconds, i.MaxIDs)
		}
	}
	for _, g := range s.Groups {
		fmt.Fprintf(h, "group %q %v\n", g.Name, g.Last)
		for _, c := range g.Consumers {
			fmt.Fprintf(h, "%q\n", c.Name)
		}
		for _, p := range g.Pending {
			fmt.Fprintln(h, p.ID, p.Consumer, p.Times)
		}
	}
	return streamState{h.Sum64(), len(s.Groups) > 0}
}

func (s *streams) remember(stream Key, copied *rdb.StreamData) {
	if _, known := s.copied[stream]; known || len(s.copied) < maxStreams {
		s.copied[stream] = describeStream(copied)
	} else {
		s.overflowed = true
	}
}

// poll adds the streams that differ from their copies to changed. Unless all is set, it asks only
// for those that had groups.
func (s *streams) poll(ctx context.Context, source *keys.Reader, all bool, changed *set) error {
	for stream, copied := range s.copied {
		if !all && !copied.hasGroups {
			continue
		}
		switch now, err := source.ReadStreamState(ctx, stream.DB, stream.Name); {
		case keys.IsGone(err): // the key, or a group between two commands: the next copy tells
			delete(s.copied, stream)
			changed.add(stream)
		case err != nil:
			return fmt.Errorf("reading the consumer groups of a stream: %w", err)
		case describeStream(now) != copied:
			changed.add(stream)
		}
	}
	return nil
}
