package leadership

import (
	"math/rand/v2"
	"slices"
)

// This file takes random walks through the states of a world.

// walk plays random moves until none is left. It checks safety in each state, and liveness in some.
func (s *search) walk(random *rand.Rand) error {
	p, speeds := s.begin(), drawSpeeds(random)
	for range maxSteps {
		p.offer(&s.offers)
		if p.isOver() || len(s.offers.fair)+len(s.offers.unfair) == 0 {
			break
		}
		if random.IntN(speedsLast) == 0 {
			speeds = drawSpeeds(random)
		}
		p.advance(speeds.pick(random, &s.offers))
		if err := s.checkStep(p, random.IntN(livenessInterval) == 0); err != nil {
			return err
		}
	}
	return s.checkLiveness(p)
}

const (
	speedsLast       = 30  // steps, on average
	livenessInterval = 100 // likewise
)

func (s *search) checkStep(p position, checksLiveness bool) error {
	p.count(states)
	if err := p.checkSafety(); err != nil {
		return s.blame(p, err)
	}
	if checksLiveness {
		return s.checkLiveness(p)
	}
	return nil
}

// speeds are the weights of moves. With equal ones, hardly any message or update would be held up for a whole failover.
type speeds struct {
	links   [maxNodes][maxNodes]float64
	updates [maxUpdates + 1]float64
	unfair  float64
}

func drawSpeeds(random *rand.Rand) (s speeds) {
	draw := func(choices ...float64) float64 { return choices[random.IntN(len(choices))] }
	for a := range s.links {
		for b := range s.links[a] {
			s.links[a][b] = draw(0.01, 1, 1, 1)
		}
	}
	for id := range s.updates {
		s.updates[id] = draw(0.001, 0.03, 1)
	}
	s.unfair = draw(0.002, 0.02, 0.3)
	return s
}

func (s *speeds) of(m move) float64 {
	if m.update != 0 {
		return s.updates[m.update]
	}
	return s.links[m.peer][m.node]
}

// pick draws a move by its weight, with a reservoir of one.
func (s *speeds) pick(random *rand.Rand, o *offers) (picked move) {
	var total float64
	consider := func(moves []move, factor float64) {
		for _, m := range moves {
			weight := factor * s.of(m)
			if total += weight; random.Float64()*total <= weight {
				picked = m
			}
		}
	}
	consider(o.fair, 1)
	consider(o.unfair, s.unfair)
	return picked
}

// drawScenario returns some updates and mishaps beside a fault.
func drawScenario(random *rand.Rand, rings []testRing, f fault) scenario {
	upTo := func(n int) uint8 { return uint8(random.IntN(n + 1)) }
	s := newScenario(rings, f).with(mishaps{switches: upTo(5), restarts: upTo(2) / 2, alarms: upTo(2), recalls: upTo(5)})
	s.tries = 3
	if random.IntN(8) == 0 {
		s.leader = ""
	}
	for range 2 + random.IntN(maxUpdates-1) {
		s.plans = append(s.plans, drawPlan(random, &s))
	}
	if random.IntN(2) == 0 {
		s.leased, s.mishaps.leases = s.leader != "", upTo(4)
		s.plans = append(s.plans[:min(len(s.plans), maxUpdates-1)], put(nodeNames[1+random.IntN(2):][:1]))
	}
	return s
}

// drawPlan prefers the failing node and the first slot, where updates can conflict.
func drawPlan(random *rand.Rand, s *scenario) plan {
	nodes := slices.Concat(namesOf(s.allNodes()), namesOf(s.fault.node), []string{"A", "B"})
	drawNode := func() string { return nodes[random.IntN(len(nodes))] }
	p := at(drawNode())
	if random.IntN(2) == 0 {
		p = commit(withoutRecord+protocol(random.IntN(2)), drawNode(), drawNode())
	}
	return p.inSlot(uint16(random.IntN(6) / 5))
}
