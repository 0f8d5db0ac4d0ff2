package collectioncmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/commands/geo"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// This file has GEOSEARCH, GEORADIUS and their variants.

var geoSearchCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "geosearch", Group: "geo", Since: "6.2.0", Arity: -7, Flags: "readonly",
			Syntax: "key from=(FROMMEMBER member | FROMLONLAT (longitude:double latitude:double)) " +
				"by=(circle=(BYRADIUS radius:double unit=(M | KM | FT | MI)) | " +
				"box=(BYBOX width:double height:double unit=(M | KM | FT | MI))) order=[ASC | DESC] " +
				"count=[COUNT count:int [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Find members in a circle or box", Cost: spec.PerItem,
			CostNote: "here the members in and near the area, or with ANY those up to the last match",
		},
		Kind: version.SortedSet, Needs: geoSearchProjection, Handler: geoSearch,
	},
	{
		Spec: spec.Spec{
			Name: "geosearchstore", Group: "geo", Since: "6.2.0", Arity: -8, Flags: "write denyoom",
			Syntax: "destination:key source:key from=(FROMMEMBER member | " +
				"FROMLONLAT (longitude:double latitude:double)) " +
				"by=(circle=(BYRADIUS radius:double unit=(M | KM | FT | MI)) | " +
				"box=(BYBOX width:double height:double unit=(M | KM | FT | MI))) order=[ASC | DESC] " +
				"count=[COUNT count:int [ANY]] [STOREDIST]",
			Keys:    spec.Keys{spec.Key(1, "OW update"), spec.Key(2, "RO access")},
			Summary: "Save the result of GEOSEARCH", Cost: spec.PerItem,
		},
		Class: command.RMW, Kind: version.SortedSet, Needs: geoSearchProjection, Replaces: command.FirstKey,
		MultiHandler: geoStore,
	},
	{
		Spec: spec.Spec{
			Name: "georadius", Group: "geo", Since: "3.2.0", Arity: -6, Flags: "write denyoom",
			Syntax: "key longitude:double latitude:double radius:double unit=(M | KM | FT | MI) [WITHCOORD] " +
				"[WITHDIST] [WITHHASH] count=[COUNT count:int [ANY]@6.2.0] order=[ASC | DESC] " +
				"[STORE key] [STOREDIST key]",
			Keys: spec.Keys{
				spec.Key(1, "RO access"),
				spec.KeyAfter("STORE", 6, "OW update"),
				spec.KeyAfter("STOREDIST", 6, "OW update"),
			},
			Summary: "Find members around a point, and maybe save them", Cost: spec.PerItem,
			Deprecated: "6.2.0", ReplacedBy: "GEOSEARCH[STORE] ... BYRADIUS",
		},
		Class: command.RMW, Kind: version.SortedSet, Needs: geoSearchProjection, Replaces: command.LastKey,
		MultiHandler: geoStore, Event: command.EventNamed("georadiusstore"),
		Compose: searchOrStore,
	},
	{
		Spec: spec.Spec{
			Name: "georadius_ro", Group: "geo", Since: "3.2.10", Arity: -6, Flags: "readonly",
			Syntax: "key longitude:double latitude:double radius:double unit=(M | KM | FT | MI) [WITHCOORD] " +
				"[WITHDIST] [WITHHASH] count=[COUNT count:int [ANY]@6.2.0] order=[ASC | DESC]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "GEORADIUS without STORE", Cost: spec.PerItem,
			Deprecated: "6.2.0", ReplacedBy: "GEOSEARCH ... BYRADIUS",
		},
		Kind: version.SortedSet, Needs: geoSearchProjection, Handler: geoSearch,
	},
	{
		Spec: spec.Spec{
			Name: "georadiusbymember", Group: "geo", Since: "3.2.0", Arity: -5, Flags: "write denyoom",
			Syntax: "key member radius:double unit=(M | KM | FT | MI) [WITHCOORD] [WITHDIST] [WITHHASH] " +
				"count=[COUNT count:int [ANY]] order=[ASC | DESC] [STORE key] [STOREDIST key]",
			Keys: spec.Keys{
				spec.Key(1, "RO access"),
				spec.KeyAfter("STORE", 5, "OW update"),
				spec.KeyAfter("STOREDIST", 5, "OW update"),
			},
			Summary: "GEORADIUS around a member", Cost: spec.PerItem,
			Deprecated: "6.2.0", ReplacedBy: "GEOSEARCH[STORE] ... FROMMEMBER ... BYRADIUS",
		},
		Class: command.RMW, Kind: version.SortedSet, Needs: geoSearchProjection, Replaces: command.LastKey,
		MultiHandler: geoStore, Event: command.EventNamed("georadiusstore"),
		Compose: searchOrStore,
	},
	{
		Spec: spec.Spec{
			Name: "georadiusbymember_ro", Group: "geo", Since: "3.2.10", Arity: -5, Flags: "readonly",
			Syntax: "key member radius:double unit=(M | KM | FT | MI) [WITHCOORD] [WITHDIST] [WITHHASH] " +
				"count=[COUNT count:int [ANY]] order=[ASC | DESC]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "GEORADIUSBYMEMBER without STORE", Cost: spec.PerItem,
			Deprecated: "6.2.0", ReplacedBy: "GEOSEARCH ... FROMMEMBER ... BYRADIUS",
		},
		Kind: version.SortedSet, Needs: geoSearchProjection, Handler: geoSearch,
	},
}

const (
	errNoPosition  = command.Fault("ERR could not decode requested zset member")
	errRadius      = command.Fault("ERR need numeric radius")
	errMinusRadius = command.Fault("ERR radius cannot be negative")
	errWidth       = command.Fault("ERR need numeric width")
	errHeight      = command.Fault("ERR need numeric height")
	errMinusBox    = command.Fault("ERR height or width cannot be negative")
	errCountZero   = command.Fault("ERR COUNT must be > 0")
	errAnyCount    = command.Fault("ERR the ANY argument requires COUNT argument")
)

// geoQuery is a parsed search.
type geoQuery struct {
	call *command.Call
	// locate returns a member's position. It is nil if the key does not exist.
	locate func(member []byte) (geo.Position, bool)

	from   origin
	center geo.Position
	by     shape
	area   func(center geo.Position) geo.Area
	unit   float64 // meters

	withDist, withHash, withCoord bool

	count     int64 // 0: all
	any       bool  // ANY: the first matches rather than the nearest
	order     int   // 1: nearest first; -1: farthest first; 0: unsorted
	storeAt   int   // the position of the destination key in Args; 0: none
	storeDist bool  // store distances as the scores
}

type origin uint8

const (
	fromMember origin = iota + 1
	fromPosition
)

type shape uint8

const (
	byRadius shape = iota + 1
	byBox
)

// parseGeoSearch parses a search. It locates FROMMEMBER while it parses, so that errors come in
// the same order as in Redis.
func parseGeoSearch(c *command.Call, locate func(member []byte) (geo.Position, bool)) (s geoQuery, err error) {
	s = geoQuery{call: c, locate: locate}
	args := c.Args[2:]
	switch strings.TrimSuffix(c.Name, "_ro") {
	case "geosearchstore":
		s.storeAt, args = 1, args[1:]
	case "georadius":
		if err = s.setPosition(args); err == nil {
			err = s.setCircle(args[2:])
		}
		args = args[4:]
	case "georadiusbymember":
		if err = s.setMember(args[0]); err == nil && locate != nil { // without a key, Redis ignores the radius
			err = s.setCircle(args[1:])
		}
		args = args[3:]
	}
	for err == nil && len(args) > 0 {
		taken := 1
		if !s.parseFlag(args[0]) {
			taken, err = s.parseOption(args[0], args[1:])
		}
		args = args[taken:]
	}
	if err == nil {
		err = s.check()
	}
	return s, err
}

func (s *geoQuery) setMember(member []byte) (err error) {
	s.from = fromMember
	ok := true
	if s.locate != nil {
		s.center, ok = s.locate(member)
	}
	if !ok {
		return errNoPosition
	}
	return nil
}

func (s *geoQuery) setPosition(args [][]byte) (err error) {
	s.from = fromPosition
	s.center, err = parsePosition(args)
	return err
}

func (s *geoQuery) setCircle(args [][]byte) error {
	radius, err := command.ParseScore(args[0])
	switch {
	case err != nil:
		return errRadius
	case radius < 0:
		return errMinusRadius
	}
	s.by = byRadius
	s.unit, err = parseUnit(args[1])
	s.area = func(center geo.Position) geo.Area { return geo.Circle(center, radius*s.unit) }
	return err
}

func (s *geoQuery) setBox(args [][]byte) error {
	width, err := command.ParseScore(args[0])
	if err != nil {
		return errWidth
	}
	height, err := command.ParseScore(args[1])
	switch {
	case err != nil:
		return errHeight
	case width < 0 || height < 0:
		return errMinusBox
	}
	s.by = byBox
	s.unit, err = parseUnit(args[2])
	s.area = func(center geo.Position) geo.Area { return geo.Box(center, width*s.unit, height*s.unit) }
	return err
}

// parseFlag parses a keyword that takes no value, and reports whether arg is one.
func (s *geoQuery) parseFlag(arg []byte) bool {
	switch command.OneOf(arg, "WITHDIST", "WITHHASH", "WITHCOORD", "ANY", "ASC", "DESC") {
	case 0:
		s.withDist = true
	case 1:
		s.withHash = true
	case 2:
		s.withCoord = true
	case 3:
		s.any = true
	case 4:
		s.order = 1
	case 5:
		s.order = -1
	default:
		return false
	}
	return true
}

// parseOption parses an option, and returns how many arguments it takes, including the keyword.
func (s *geoQuery) parseOption(arg []byte, rest [][]byte) (taken int, err error) {
	isFree := strings.HasPrefix(s.call.Name, "geosearch")
	mayStore := s.call.Name == "georadius" || s.call.Name == "georadiusbymember"
	switch n := len(rest); {
	case command.Is(arg, "COUNT") && n > 0:
		if s.count, err = command.ParseInt(rest[0]); err == nil && s.count <= 0 {
			err = errCountZero
		}
		return 2, err
	case command.Is(arg, "STOREDIST") && s.call.Name == "geosearchstore":
		s.storeDist = true
		return 1, nil
	case mayStore && n > 0 && command.OneOf(arg, "STORE", "STOREDIST") >= 0:
		s.storeAt, s.storeDist = len(s.call.Args)-n, command.Is(arg, "STOREDIST")
		return 2, nil
	case isFree && n > 0 && command.Is(arg, "FROMMEMBER") && s.from != fromPosition:
		return 2, s.setMember(rest[0])
	case isFree && n > 1 && command.Is(arg, "FROMLONLAT") && s.from != fromMember:
		return 3, s.setPosition(rest)
	case isFree && n > 1 && command.Is(arg, "BYRADIUS") && s.by != byBox:
		return 3, s.setCircle(rest)
	case isFree && n > 2 && command.Is(arg, "BYBOX") && s.by != byRadius:
		return 4, s.setBox(rest)
	}
	return 1, command.ErrSyntax
}

// check refuses options that do not go together.
func (s *geoQuery) check() error {
	name := s.call.Name
	switch {
	case s.storeAt > 0 && (s.withDist || s.withHash || s.withCoord):
		if name = strings.ToUpper(name); name != "GEOSEARCHSTORE" {
			name = "STORE option in GEORADIUS"
		}
		return command.Fault("ERR " + name + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
	case s.from == 0:
		return command.Fault("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + command.Quote(s.call.Args[0]))
	case s.by == 0 && strings.HasPrefix(name, "geosearch"):
		return command.Fault("ERR exactly one of BYRADIUS and BYBOX can be specified for " + command.Quote(s.call.Args[0]))
	case s.any && s.count == 0:
		return errAnyCount
	}
	return nil
}

// scoreRanges returns score ranges that cover the area, and some of its surroundings.
func (s *geoQuery) scoreRanges() (all []zset.Range) {
	area := s.area(s.center)
	for _, r := range area.Scores() {
		all = append(all, zset.Range{From: zset.Bound{Score: r.Min}, To: zset.Bound{Score: r.Max, Open: true}})
	}
	return all
}

// rangesToLoad is scoreRanges for the projection. With ANY it has only the members in the area, so that the load can count them.
func (s *geoQuery) rangesToLoad() []zset.Range {
	all := s.scoreRanges()
	if !s.any {
		return all
	}
	area := s.area(s.center)
	for i := range all {
		all[i].Matches = func(score float64) bool {
			_, ok := area.Distance(geo.At(score))
			return ok
		}
	}
	return all
}

// maxMatches returns after how many members in the area the search ends; 0: it needs all.
func (s *geoQuery) maxMatches() int {
	if !s.any {
		return 0
	}
	return findLimit(s.count)
}

// geoSearchProjection loads the members in the score ranges of a search.
func geoSearchProjection(c *command.Call) version.Projection {
	var member []byte
	s, err := parseGeoSearch(c, func(name []byte) (geo.Position, bool) {
		member = name
		return geo.Position{}, true
	})
	around := func(score float64) []zset.Range {
		if err != nil {
			return nil
		}
		s.center = geo.At(score)
		return s.rangesToLoad()
	}
	switch {
	case s.from == fromMember:
		return version.Projection{Around: &zset.RangesAround{Name: member, Ranges: around}, MaxMatches: s.maxMatches()}
	case err != nil:
		return version.Projection{Head: true}
	}
	return version.Projection{Ranges: s.rangesToLoad(), MaxMatches: s.maxMatches()}
}

// nearby is a member in the area.
type nearby struct {
	zset.Member
	at     geo.Position
	meters float64
}

// runSearch parses and runs a search.
func runSearch(tx *command.Tx, c *command.Call) (s geoQuery, found []nearby, err error) {
	v := tx.Collection(version.SortedSet)
	if tx.Err() != nil {
		return s, nil, tx.Err()
	}
	var locate func(member []byte) (geo.Position, bool)
	if tx.Exists() {
		locate = func(member []byte) (geo.Position, bool) {
			value, ok := v.Get(member)
			score, _ := zset.ParseScore(value)
			return geo.At(score), ok
		}
	}
	if s, err = parseGeoSearch(c, locate); err == nil && locate != nil {
		found = s.results(v.Members())
	}
	return s, found, err
}

// membersInArea returns the members in the area; with ANY, only as many as are needed.
func (s *geoQuery) membersInArea(m version.Members) (found []nearby) {
	area := s.area(s.center)
	for _, a := range s.scoreRanges() {
		for _, member := range m.InRange(&a) {
			at := geo.At(member.Score)
			meters, ok := area.Distance(at)
			if !ok {
				continue
			}
			found = append(found, nearby{member, at, meters})
			if s.any && int64(len(found)) == s.count {
				return found
			}
		}
	}
	return found
}

// results returns the matches, sorted and cut to COUNT.
func (s *geoQuery) results(m version.Members) []nearby {
	found := s.membersInArea(m)
	if s.order != 0 || s.count > 0 && !s.any {
		slices.SortStableFunc(found, func(a, b nearby) int {
			if s.order < 0 {
				a, b = b, a
			}
			return cmp.Compare(a.meters, b.meters)
		})
	}
	if s.count > 0 {
		found = found[:min(s.count, int64(len(found)))]
	}
	return found
}

// reply formats the matches, with the details that the WITH options ask for.
func (s *geoQuery) reply(found []nearby) command.Reply {
	list := make([]command.Reply, len(found))
	for i := range found {
		f := &found[i]
		about := []command.Reply{command.Bulk(f.Name)}
		if s.withDist {
			about = append(about, distanceReply(f.meters/s.unit))
		}
		if s.withHash {
			about = append(about, command.Int(int64(f.Score)))
		}
		if s.withCoord {
			about = append(about, positionReply(f.at))
		}
		if list[i] = about[0]; len(about) > 1 {
			list[i] = command.Array(about...)
		}
	}
	return command.Array(list...)
}

func geoSearch(tx *command.Tx, c *command.Call) command.Reply {
	s, found, err := runSearch(tx, c)
	if err != nil {
		return tx.Fail(err)
	}
	return s.reply(found)
}

// geoStore handles the searches that can store their result.
func geoStore(of *command.MultiKey, c *command.Call) (command.Reply, error) {
	src := 0
	if c.Name == "geosearchstore" {
		src = 1
	}
	s, found, err := runSearch(of.Key(src), c)
	dst := slices.Index(c.KeyPositions(c.Args), s.storeAt)
	switch {
	case err != nil:
		return command.Reply{}, err
	case s.storeAt == 0:
		return s.reply(found), nil
	case dst < 0: // STORE was given twice
		return command.Reply{}, command.ErrSyntax
	}
	members := make([]zset.Member, len(found))
	for i, f := range found {
		if members[i] = f.Member; s.storeDist {
			members[i].Score = f.meters / s.unit
		}
	}
	return storeMembers(of.Key(dst), members)
}

// searchOrStore is GEORADIUS and GEORADIUSBYMEMBER across slots. Without STORE they need only one key.
func searchOrStore(x *command.Composer) (command.Reply, error) {
	if x.Command.OnlyReads(x.Args) {
		return x.AskOne(x.Step(x.Command.Name+"_ro", x.Args[1:]...))
	}
	return x.RunOnCopies()
}
