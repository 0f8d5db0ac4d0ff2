package admin

import (
	"math"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Size of LOLWUT's ring, in characters.
const (
	ringWidth  = 41
	ringHeight = 17
	ringMarks  = 96 // dots that make the ring
)

// lolwut draws a ring, with the id of this connection as a key on it.
func lolwut(c *dispatch.Caller, args [][]byte) any {
	if len(args) >= 3 && command.Is(args[1], "VERSION") {
		if _, err := command.ParseInt(args[2]); err != nil {
			return err
		}
	}
	return proto.Text(drawRing(int(c.Session.ID%ringMarks)) + "\nWalk clockwise: the first three you meet have your key.\n\n" +
		"Redis ver. " + c.Server.AnnouncedVersion() + "\n")
}

// drawRing draws a ring with a key (K) and, clockwise from it, three owners (A, B, C).
func drawRing(key int) string {
	lines := make([][]byte, ringHeight)
	for i := range lines {
		lines[i] = []byte(strings.Repeat(" ", ringWidth))
	}
	put := func(place int, mark byte) {
		angle := 2 * math.Pi * float64(place) / ringMarks
		x := float64(ringWidth/2) * (1 + math.Sin(angle))
		y := float64(ringHeight/2) * (1 - math.Cos(angle))
		lines[int(y+0.5)][int(x+0.5)] = mark
	}
	for place := range ringMarks {
		put(place, '.')
	}
	const apart = ringMarks / 12
	for i, mark := range []byte("KABC") {
		put(key+i*apart, mark)
	}
	var out strings.Builder
	for _, l := range lines {
		out.WriteString(strings.TrimRight(string(l), " ") + "\n")
	}
	return out.String()
}
