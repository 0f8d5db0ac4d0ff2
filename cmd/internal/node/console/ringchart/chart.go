package ringchart

import (
	"cmp"
	"slices"
)

// Node is a member of the ring.
type Node struct {
	Name, Zone string
	// Received is how much of the slots that it takes over the node has, from 0 to 1.
	Received float64
}

// Range is consecutive slots with the same owners.
type Range struct {
	Slots           int
	Owners, Pending []string // the first owner is the slot leader
}

// Chart is the picture. Its centre is at 0,0, and it begins at the top and runs clockwise.
type Chart struct {
	Nodes  []Shape // in the order of the nodes that were given
	Zones  []Zone  // none if no node has a zone
	Tracks int     // of owners
	// TrackWidth is the stroke width with which the paths of owners are drawn.
	TrackWidth float64
	// Radial says that there are too many labels to set them horizontally.
	Radial bool
	// Crowded says that even radial labels would overlap, if all were shown.
	Crowded bool
}

// Shape is a node's part of the picture. The strings are SVG paths, and may be empty.
type Shape struct {
	Leads, Follows    string // the slots that it owns: on the outer track, and on the others
	Received, Awaited string // the slots that it takes over, split by its progress
	Vacancy           string // its place on the outer track while it leads no slot
	Label             Label
}

// Zone is the band around the sectors of a zone's nodes.
type Zone struct {
	Name string
	Band string // an SVG path, along which text is upright
}

// The radii, from the outside in.
const (
	zoneRadius    = 208
	outerRadius   = 194 // the outer edge of the leaders' track
	innerRadius   = 116 // the inner edge of the last track of owners
	pendingRadius = 105
	trackGap      = 3
	maxTrackWidth = 30
)

const (
	// slotsPerCell is the resolution: a cell shows the owners of one of its slots. That is exact
	// for up to 1,024 partitions.
	slotsPerCell = 16
	// maxSectorGap is the space between two nodes' sectors, in turns.
	maxSectorGap = 0.006
	// maxHorizontalLabels is how many labels fit around the ring without being turned.
	maxHorizontalLabels = 12
	// maxRadialLabels is how many fit if they are turned.
	maxRadialLabels = 110
)

// cell is the owners of slotsPerCell slots, as indexes of nodes.
type cell struct{ owners, pending []int }

// New lays out a ring. Nodes of one zone must be neighbours in nodes. Owners that are not among the
// nodes are left out: the ring may have changed between the two replies.
func New(nodes []Node, ranges []Range) Chart {
	cells := sampleCells(nodes, ranges)
	c := Chart{Nodes: make([]Shape, len(nodes)), Tracks: 1}
	c.Radial, c.Crowded = len(nodes) > maxHorizontalLabels, len(nodes) > maxRadialLabels
	for _, one := range cells {
		c.Tracks = max(c.Tracks, len(one.owners))
	}
	pitch := min(float64(outerRadius-innerRadius+trackGap)/float64(c.Tracks), maxTrackWidth+trackGap)
	c.TrackWidth = round(max(pitch-trackGap, pitch/2))
	sectors := divideTurn(len(nodes), cells)
	c.drawOwners(sectors, pitch)
	c.drawPending(nodes, sectors)
	c.Zones = drawZones(nodes, sectors)
	radius := float64(outerRadius)
	if c.Zones != nil {
		radius = zoneRadius + 8
	}
	for i, s := range sectors {
		c.Nodes[i].Label = placeLabel(s.middle(), radius, c.Radial)
	}
	return c
}

// sampleCells returns the cells of all slots that have an owner, sorted by their owners.
func sampleCells(nodes []Node, ranges []Range) []cell {
	index := map[string]int{}
	for i, n := range nodes {
		index[n.Name] = i
	}
	indexesOf := func(names []string) (indexes []int) {
		for _, name := range names {
			if i, ok := index[name]; ok {
				indexes = append(indexes, i)
			}
		}
		return indexes
	}
	type run struct {
		cell
		slots int
	}
	var runs []run
	for _, r := range ranges {
		if owners := indexesOf(r.Owners); len(owners) > 0 {
			slices.Sort(owners[1:]) // only the leader has a role of its own, and this gives longer arcs
			runs = append(runs, run{cell{owners, indexesOf(r.Pending)}, r.Slots})
		}
	}
	slices.SortFunc(runs, func(a, b run) int {
		return cmp.Or(slices.Compare(a.owners, b.owners), slices.Compare(a.pending, b.pending))
	})
	var cells []cell
	slots := 0
	for _, r := range runs {
		for slots += r.slots; len(cells)*slotsPerCell < slots; {
			cells = append(cells, r.cell)
		}
	}
	return cells
}

// sector is the part of the turn that holds the cells which one node leads.
type sector struct {
	arc
	cells []cell
}

// divideTurn returns each node's sector. A node that leads nothing gets room for its label.
func divideTurn(nodes int, cells []cell) []sector {
	sectors, weights, total := make([]sector, nodes), make([]float64, nodes), 0.0
	for _, c := range cells {
		sectors[c.owners[0]].cells = append(sectors[c.owners[0]].cells, c)
	}
	vacancy := max(float64(len(cells))/float64(max(nodes, maxHorizontalLabels)), 1)
	for i, s := range sectors {
		weights[i] = cmp.Or(float64(len(s.cells)), vacancy)
		total += weights[i]
	}
	gap, at := min(maxSectorGap, 0.15/float64(nodes)), 0.0
	if nodes == 1 {
		gap = 0
	}
	for i := range sectors {
		size := weights[i] / total * (1 - gap*float64(nodes))
		sectors[i].arc = arc{at + gap/2, at + gap/2 + size}
		at += size + gap
	}
	return sectors
}

// arcsOf returns, by node, the arcs of a sector's cells for which pick returns that node.
func (s sector) arcsOf(pick func(cell) (node int, ok bool)) map[int][]arc {
	arcs := map[int][]arc{}
	for i, c := range s.cells {
		node, ok := pick(c)
		if !ok {
			continue
		}
		next := arc{s.at(float64(i) / float64(len(s.cells))), s.at(float64(i+1) / float64(len(s.cells)))}
		if own := arcs[node]; len(own) > 0 && own[len(own)-1].to == next.from {
			own[len(own)-1].to = next.to
		} else {
			arcs[node] = append(own, next)
		}
	}
	return arcs
}

// drawOwners draws the tracks of the owners, whose middles are pitch apart.
func (c *Chart) drawOwners(sectors []sector, pitch float64) {
	outer := outerRadius - c.TrackWidth/2
	for leader, s := range sectors {
		if len(s.cells) == 0 {
			c.Nodes[leader].Vacancy = s.path(outer)
			continue
		}
		c.Nodes[leader].Leads = s.path(outer)
		for track := 1; track < c.Tracks; track++ {
			for node, arcs := range s.arcsOf(func(one cell) (int, bool) { return elementAt(one.owners, track) }) {
				c.Nodes[node].Follows += joinPaths(arcs, outer-float64(track)*pitch)
			}
		}
	}
}

// drawPending draws the track of the pending owners. A node's arcs fill clockwise with its progress,
// as a progress bar does: they do not say which of the slots it has.
func (c *Chart) drawPending(nodes []Node, sectors []sector) {
	incoming := make([][]arc, len(nodes))
	for _, s := range sectors {
		for node, arcs := range s.arcsOf(func(one cell) (int, bool) { return elementAt(one.pending, 0) }) {
			incoming[node] = append(incoming[node], arcs...)
		}
	}
	for node, arcs := range incoming {
		received, awaited := splitArcs(arcs, nodes[node].Received)
		c.Nodes[node].Received = joinPaths(received, pendingRadius)
		c.Nodes[node].Awaited = joinPaths(awaited, pendingRadius)
	}
}

// drawZones returns a band for each run of nodes that have the same zone.
func drawZones(nodes []Node, sectors []sector) (zones []Zone) {
	for first, last := 0, 0; first < len(nodes); first = last + 1 {
		for last = first; last+1 < len(nodes) && nodes[last+1].Zone == nodes[first].Zone; {
			last++
		}
		band := arc{sectors[first].from, sectors[last].to}
		if middle := band.middle(); 0.25 < middle && middle < 0.75 {
			band = arc{band.to, band.from} // text on the lower half runs anticlockwise
		}
		if name := nodes[first].Zone; name != "" {
			zones = append(zones, Zone{name, band.path(zoneRadius)})
		}
	}
	return zones
}

func elementAt(list []int, i int) (element int, ok bool) {
	if i >= len(list) {
		return 0, false
	}
	return list[i], true
}
