package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// CutLink is two members that have no connection, although a third member reaches both.
type CutLink struct {
	From   string   `reply:"from"`
	To     string   `reply:"to"`
	OneWay bool     `reply:"one-way"` // To still reaches From
	Relays []string `reply:"relays"`  // the members through which the ends that have answered send their commands
}

// cutFrom returns the other ends of a member's cut links.
func (s Status) cutFrom(member string) (others []string) {
	for _, cut := range s.CutLinks {
		switch member {
		case cut.From:
			others = append(others, cut.To)
		case cut.To:
			others = append(others, cut.From)
		}
	}
	slices.Sort(others)
	return others
}

// addCutLinks adds the cut links. Those of one member are one finding, because they probably have one cause.
func (s Status) addCutLinks(out *Findings) {
	var bothWays []link
	var oneWay []linkGroup
	for _, cut := range s.CutLinks {
		switch last := len(oneWay) - 1; {
		case !cut.OneWay:
			bothWays = append(bothWays, newLink(cut.From, cut.To))
		case last >= 0 && oneWay[last].who == cut.From:
			oneWay[last].others = append(oneWay[last].others, cut.To)
		default:
			oneWay = append(oneWay, linkGroup{cut.From, []string{cut.To}})
		}
	}
	for _, k := range groupLinks(bothWays) {
		where := fmt.Sprintf("between %s and %s", s.peerAddrs(k.who), s.peerAddrs(k.others...))
		if len(k.others) == 1 {
			out.do("the link between %s and %s is cut", k.who, k.others[0]).advise("%s", s.cutAdvice(k, where))
		} else {
			out.do("the links between %s and each of %s are cut", k.who, strings.Join(k.others, ", ")).advise("%s", s.cutAdvice(k, where))
		}
	}
	for _, k := range oneWay {
		where := fmt.Sprintf("from %s to %s", k.who, s.peerAddrs(k.others...))
		if len(k.others) == 1 {
			out.do("the link from %s to %s is cut one way", k.who, k.others[0]).advise("%s", s.cutAdvice(k, where))
		} else {
			out.do("the links from %s to %s are cut one way", k.who, strings.Join(k.others, ", ")).advise("%s", s.cutAdvice(k, where))
		}
	}
}

// BlackHole is two members between which only small packets pass.
type BlackHole struct {
	From string `reply:"from"`
	To   string `reply:"to"`
}

// addBlackHoles adds the links that drop large packets, grouped as the cut links are.
func (s Status) addBlackHoles(out *Findings) {
	var all []link
	for _, hole := range s.BlackHoles {
		all = append(all, newLink(hole.From, hole.To))
	}
	const advice = "small packets pass, so these nodes are running, but their connections stall. Check the MTU of the interfaces and tunnels between %s and %s"
	for _, k := range groupLinks(all) {
		if len(k.others) == 1 {
			out.do("the link between %s and %s drops large packets", k.who, k.others[0]).advise(advice, s.peerAddrs(k.who), s.peerAddrs(k.others...))
		} else {
			out.do("the links between %s and each of %s drop large packets", k.who, strings.Join(k.others, ", ")).advise(advice, s.peerAddrs(k.who), s.peerAddrs(k.others...))
		}
	}
}

// cutAdvice says what some cut links mean for clients, and where to look.
func (s Status) cutAdvice(k linkGroup, where string) string {
	effect := "and others reach them"
	if relays := s.relaysOf(k); len(relays) > 0 {
		effect = "and commands between them go through " + strings.Join(relays, ", ")
	}
	return fmt.Sprintf("these nodes are running, %s. Check the firewalls and routes %s. Until that is fixed, stop no node", effect, where)
}

// relaysOf returns the members that relay commands around some cut links.
func (s Status) relaysOf(k linkGroup) (relays []string) {
	for _, cut := range s.CutLinks {
		if slices.ContainsFunc(k.others, func(other string) bool { return newLink(k.who, other) == newLink(cut.From, cut.To) }) {
			relays = append(relays, cut.Relays...)
		}
	}
	slices.Sort(relays)
	return slices.Compact(relays)
}

// peerAddrs lists the addresses at which other nodes connect to some members.
func (s Status) peerAddrs(names ...string) string {
	addrs := make([]string, len(names))
	for i, name := range names {
		m, _ := s.Member(name)
		addrs[i] = cmp.Or(m.PeerAddr, name)
	}
	return strings.Join(addrs, ", ")
}

// addUnreached adds the members that do not reach m, as long as that is not known to be a cut link.
func (s Status) addUnreached(m Member, out *Findings) {
	cut := s.cutFrom(m.Name)
	blind := slices.DeleteFunc(s.unreachableFrom(m), func(by string) bool { return slices.Contains(cut, by) })
	switch {
	case len(blind) == 0:
	case answered(m):
		out.do("%s does not answer %s, though both are up", m.Name, strings.Join(blind, ", ")).advise("if that lasts, look at the network between them")
	default:
		out.do("%s does not answer %s, though others see it up", m.Name, strings.Join(blind, ", ")).
			advise("it may have just failed or returned. If that lasts, look at the network between them")
	}
}
