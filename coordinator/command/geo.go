package command

import (
	"fmt"
	"math"
	"math/big"

	"github.com/dynaring/dynaring/coordinator/command/geo"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has the GEO commands on named members. A position is stored as the score of a
// sorted set's member (package geo).

var geoCommands = []Command{
	{
		Spec: spec.Spec{
			Name: "geoadd", Group: "geo", Since: "3.2.0", Arity: -5, Flags: "write denyoom",
			Syntax:  "key condition=[NX | XX]@6.2.0 [change=CH]@6.2.0 (longitude:double latitude:double member)...",
			Keys:    spec.Keys{spec.Key(1, "RW update")},
			Summary: "Store members with their coordinates", Cost: spec.PerItem,
		},
		Class: RMW, Kind: version.SortedSet, NeedsNames: scoredMembers, Parse: parseGeoAdd, Handler: zAdd,
		Event: EventNamed("zadd"),
	},
	{
		Spec: spec.Spec{
			Name: "geopos", Group: "geo", Since: "3.2.0", Arity: -2, Flags: "readonly",
			Syntax:  "key member...",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read the coordinates of members", Cost: spec.PerItem,
		},
		Kind: version.SortedSet, NeedsNames: allNames, Handler: geoPos,
	},
	{
		Spec: spec.Spec{
			Name: "geohash", Group: "geo", Since: "3.2.0", Arity: -2, Flags: "readonly",
			Syntax:  "key member...",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read the geohashes of members", Cost: spec.PerItem,
		},
		Kind: version.SortedSet, NeedsNames: allNames, Handler: geoHash,
	},
	{
		Spec: spec.Spec{
			Name: "geodist", Group: "geo", Since: "3.2.0", Arity: -4, Flags: "readonly",
			Syntax:  "key member1 member2 unit=[M | KM | FT | MI]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Measure how far apart two members are", Cost: spec.Constant,
		},
		Kind: version.SortedSet, NeedsNames: geoDistMembers, Parse: parseGeoDist, Handler: geoDist,
	},
}

const errUnit = Fault("ERR unsupported unit provided. please use M, KM, FT, MI")

// parseUnit returns the length of a unit in meters.
func parseUnit(word []byte) (float64, error) {
	i := OneOf(word, "M", "KM", "FT", "MI")
	if i < 0 {
		return 0, errUnit
	}
	return []float64{1, 1000, 0.3048, 1609.34}[i], nil
}

// parsePosition reads a longitude and a latitude.
func parsePosition(words [][]byte) (p geo.Position, err error) {
	if p.Longitude, err = ParseScore(words[0]); err == nil {
		p.Latitude, err = ParseScore(words[1])
	}
	if err == nil && !p.IsOnMap() {
		err = Fault(fmt.Sprintf("ERR invalid longitude,latitude pair %s,%s", degrees(p.Longitude), degrees(p.Latitude)))
	}
	return p, err
}

// degrees formats a coordinate for an error message, as C's %f does.
func degrees(f float64) string {
	if math.IsInf(f, 0) {
		return string(AppendScore(nil, f))
	}
	return fmt.Sprintf("%f", f)
}

// parseGeoAdd rewrites the call's arguments to those of a ZADD.
func parseGeoAdd(c *Call) error {
	words, rest, options := [][]byte{[]byte("zadd"), c.Args[1]}, c.Args[2:], 0
	for ; len(rest) > 0; rest = rest[1:] {
		option := OneOf(rest[0], "NX", "XX", "CH")
		if option < 0 {
			break
		}
		words, options = append(words, rest[0]), options|1<<option
	}
	if len(rest)%3 != 0 || options&3 == 3 {
		return ErrSyntax
	}
	for ; len(rest) > 0; rest = rest[3:] {
		p, err := parsePosition(rest)
		if err != nil {
			return err
		}
		words = append(words, version.FormatScore(p.Score()), rest[2])
	}
	c.Args = words
	return parseZAdd(c)
}

// mapPositions answers an array with fn's reply for each named member. ok is false for a
// missing member.
func mapPositions(tx *Tx, names [][]byte, fn func(p geo.Position, ok bool) Reply) Reply {
	v := tx.Collection(version.SortedSet)
	list := make([]Reply, len(names))
	for i, name := range names {
		value, ok := v.Get(name)
		score, _ := version.ParseScore(value)
		list[i] = fn(geo.At(score), ok)
	}
	return Array(list...)
}

func geoPos(tx *Tx, c *Call) Reply {
	return mapPositions(tx, c.Args[2:], func(p geo.Position, ok bool) Reply {
		if !ok {
			return NullArray()
		}
		return positionReply(p)
	})
}

func positionReply(p geo.Position) Reply {
	return Array(Decimal(FormatFloat(big.NewFloat(p.Longitude))), Decimal(FormatFloat(big.NewFloat(p.Latitude))))
}

func geoHash(tx *Tx, c *Call) Reply {
	return mapPositions(tx, c.Args[2:], func(p geo.Position, ok bool) Reply {
		if !ok {
			return Reply{}
		}
		return Bulk([]byte(p.Hash()))
	})
}

func parseGeoDist(c *Call) (err error) {
	switch len(c.Args) {
	case 4:
	case 5:
		_, err = parseUnit(c.Args[4])
	default:
		err = ErrSyntax
	}
	return err
}

func geoDistMembers(args [][]byte) [][]byte { return args[2:4] }

func geoDist(tx *Tx, c *Call) Reply {
	unit := 1.
	if len(c.Args) == 5 {
		unit, _ = parseUnit(c.Args[4]) // validated by Parse
	}
	var ends []geo.Position
	mapPositions(tx, geoDistMembers(c.Args), func(p geo.Position, ok bool) Reply {
		if ok {
			ends = append(ends, p)
		}
		return Reply{}
	})
	if len(ends) < 2 {
		return Reply{}
	}
	return distanceReply(geo.Distance(ends[0], ends[1]) / unit)
}

// distanceReply answers a distance with four decimal places.
func distanceReply(d float64) Reply {
	n := int64(math.RoundToEven(d * 10_000))
	return Bulk(fmt.Appendf(nil, "%d.%04d", n/10_000, n%10_000))
}
