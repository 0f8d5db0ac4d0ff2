package ring

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
)

// The kinds of events about sites. Each has [Event.Of], and all but NameSite have [Event.By].
const (
	joinSite   Kind = 9  // how a Join that names a site is encoded
	NameSite   Kind = 10 // the site in which the cluster was founded is called Site, unless it has a name
	AddSite    Kind = 11 // there is a new site Site, which loads once it has MinMembers members
	RemoveSite Kind = 12 // Site leaves; with Force it is gone at once, and so are the writes that only it has
	SetHome    Kind = 13 // the home of Databases moves to Site, at once with Force; Site "": they have no home
	Suspend    Kind = 14 // Sites go on without the others; with Force until an operator ends that
	Resume     Kind = 15 // the suspension Since has ended
	Progress   Kind = 16 // By has taken a Step of the transition or suspension Since
	Complete   Kind = 17 // the transition Since is complete
)

// isAboutSites reports whether events of the kind have [Event.Of].
func (k Kind) isAboutSites() bool { return NameSite <= k && k <= Complete }

// SiteEvent holds the fields that only events about sites have.
type SiteEvent struct {
	Sites     []string
	Databases []uint8
	Force     bool

	Step        Step // Progress; Admitted in an AddSite whose transition has that step
	Epoch       uint64
	Incarnation uint32 // Sealed
	ClockMax    int    // Sealed
}

func (e *Event) validateSiteEvent() error {
	tooLong := func(name string) bool { return len(name) > MaxName }
	if of := e.Of; of == nil || len(of.Sites) > MaxSites || slices.ContainsFunc(of.Sites, tooLong) || len(of.Databases) > math.MaxUint8+1 ||
		e.MinMembers < 0 || e.MinMembers > maxMembers || of.ClockMax < 0 || of.ClockMax > math.MaxInt32 {
		return fmt.Errorf("%w: %v of site %q is incomplete or too large", ErrBadEvent, e.Kind, e.Site)
	}
	return nil
}

// All events about sites have one encoding:
//
//	[s site][by 8B LE][since 8B LE][u min members][u sites][s site]…[s databases][u force]
//	[step 1B][epoch 8B LE][incarnation 8B LE][u clock max]
func appendSiteEvent(dst []byte, e *Event) []byte {
	dst = binary.LittleEndian.AppendUint64(codec.AppendBytes(dst, e.Site), e.By)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.Since))
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(e.MinMembers)), uint64(len(e.Of.Sites)))
	for _, site := range e.Of.Sites {
		dst = codec.AppendBytes(dst, site)
	}
	force := byte(0)
	if e.Of.Force {
		force = 1
	}
	dst = append(codec.AppendBytes(dst, e.Of.Databases), force, byte(e.Of.Step))
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, e.Of.Epoch), uint64(e.Of.Incarnation))
	return binary.AppendUvarint(dst, uint64(e.Of.ClockMax))
}

func (d *decoder) siteEvent(e *Event) {
	e.Site, e.By, e.Since, e.MinMembers = d.string(MaxName), d.Uint64(), EventID(d.Uint64()), d.uvarint(maxMembers)
	of := new(SiteEvent)
	for range d.uvarint(MaxSites) {
		of.Sites = append(of.Sites, d.string(MaxName))
	}
	of.Databases = append(of.Databases, d.string(math.MaxUint8+1)...)
	of.Force, of.Step, of.Epoch = d.uvarint(1) == 1, Step(d.Byte()), d.Uint64()
	incarnation := d.Uint64()
	d.Check(incarnation <= math.MaxUint32)
	of.Incarnation, of.ClockMax = uint32(incarnation), d.uvarint(math.MaxInt32)
	e.Of = of
}
