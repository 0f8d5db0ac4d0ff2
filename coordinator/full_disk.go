package coordinator

import (
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/storage"
)

// shareDiskRefusals lets full disks refuse a chain at once. If a wave's write has found no node with room, the later
// writes that add data at the same owners get the same error, as they would if they ran now. The remaining calls no
// longer wait for those.
func (p *Pipeline) shareDiskRefusals(wave int32) {
	refusals := map[int]error{} // by OwnerSet
	for i := range p.Calls {
		if c := &p.Calls[i]; p.spots[i].wave == wave && p.lacksRoom(c) {
			refusals[p.Cluster.OwnerSet(c.Key.Slot)] = c.Failed()
		}
	}
	if len(refusals) == 0 {
		return
	}
	for i := range p.Calls {
		c, at := &p.Calls[i], &p.spots[i]
		if err := refusals[p.Cluster.OwnerSet(c.Key.Slot)]; err != nil && !at.done && c.Class != command.Reading && c.Grows() {
			c.Err, at.done = err, true
		}
	}
	p.planWaves(byClass, nil, wave+1)
}

// lacksRoom reports whether full disks have refused a call. Another node's refusal is only a text.
func (p *Pipeline) lacksRoom(c *command.Call) bool {
	if c.Failed() == nil || c.Class == command.Reading || !c.Grows() {
		return false
	}
	text, _ := route.Fault(c.Failed(), p.Env.ActorName)
	isRefusal := strings.HasPrefix(text, "NOQUORUM") || strings.HasPrefix(text, "ERR nothing was stored")
	return isRefusal && strings.Contains(text, storage.ErrDiskFull.Error())
}
