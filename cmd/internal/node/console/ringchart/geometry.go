package ringchart

import (
	"fmt"
	"math"
	"strings"
)

// arc is a part of a circle. Angles are in turns, clockwise from the top.
type arc struct{ from, to float64 }

// at returns the angle at a fraction of the arc.
func (a arc) at(fraction float64) float64 { return a.from + (a.to-a.from)*fraction }

func (a arc) middle() float64 { return a.at(0.5) }

// path returns the arc as an SVG path. It is drawn in pieces of at most a third of a turn: SVG
// derives an arc's centre from its ends, which is imprecise for a half circle and impossible for a
// full one.
func (a arc) path(radius float64) string {
	clockwise := 1
	if a.to < a.from {
		clockwise = 0
	}
	x, y := pointAt(a.from, radius)
	path := fmt.Sprintf("M%g %g", x, y)
	pieces := math.Ceil(3 * math.Abs(a.to-a.from))
	for i := 1.0; i <= pieces; i++ {
		x, y = pointAt(a.at(i/pieces), radius)
		path += fmt.Sprintf("A%g %[1]g 0 0 %d %g %g", round(radius), clockwise, x, y)
	}
	return path
}

func joinPaths(arcs []arc, radius float64) string {
	var paths strings.Builder
	for _, a := range arcs {
		paths.WriteString(a.path(radius))
	}
	return paths.String()
}

// splitArcs cuts a sequence of clockwise arcs at a fraction of their total length.
func splitArcs(arcs []arc, fraction float64) (before, after []arc) {
	const negligible = 1e-9 // of a turn: a rounding error
	left := 0.0
	for _, a := range arcs {
		left += (a.to - a.from) * fraction
	}
	for _, a := range arcs {
		cut := a.from + min(max(left, 0), a.to-a.from)
		left -= a.to - a.from
		if cut-a.from > negligible {
			before = append(before, arc{a.from, cut})
		}
		if a.to-cut > negligible {
			after = append(after, arc{cut, a.to})
		}
	}
	return before, after
}

func pointAt(turns, radius float64) (x, y float64) {
	sin, cos := math.Sincos(2 * math.Pi * turns)
	return round(radius * sin), round(-radius * cos)
}

// round keeps coordinates short. Adding 0 turns a negative zero into 0.
func round(v float64) float64 { return math.Round(v*100)/100 + 0 }

// Label is the place of a node's name.
type Label struct {
	X, Y     float64
	Rotation float64 // in degrees, around X and Y
	Anchor   string  // SVG's text-anchor
}

// placeLabel returns the place of a label outside a circle. Its text is never upside down.
func placeLabel(turns, radius float64, radial bool) Label {
	l := Label{Anchor: "start"}
	if turns > 0.5 {
		l.Anchor = "end"
	}
	if radial {
		l.X, l.Y = pointAt(turns, radius+7)
		if l.Rotation = round(360*turns - 90); turns > 0.5 {
			l.Rotation = round(l.Rotation - 180)
		}
		return l
	}
	// Above and below the ring, a label needs room for half its height.
	sin, cos := math.Sincos(2 * math.Pi * turns)
	l.X, l.Y = pointAt(turns, radius+14+16*math.Abs(cos))
	if math.Abs(sin) < 0.2 {
		l.Anchor = "middle"
	}
	return l
}

// ViewBox returns the SVG's viewBox, with room for labels of some number of characters.
func (c Chart) ViewBox(labelLength int) string {
	const (
		labelRadius                = zoneRadius + 22
		charWidth, radialCharWidth = 11, 6
		minLabelLength             = 6
		horizontalLabelHeight      = 46
	)
	length := max(labelLength, minLabelLength)
	x, y := labelRadius+charWidth*length, labelRadius+horizontalLabelHeight
	if c.Radial {
		x = labelRadius + radialCharWidth*length
		y = x
	}
	return fmt.Sprintf("%d %d %d %d", -x, -y, 2*x, 2*y)
}
