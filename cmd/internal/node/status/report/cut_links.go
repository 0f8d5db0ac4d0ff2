package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// CutLink is two members that have no connection, although a third member reaches both.
type CutLink struct {
	From   string `reply:"from"`
	To     string `reply:"to"`
	OneWay bool   `reply:"one-way"` // To still reaches From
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
			out.do("the link between %s and %s is cut", k.who, k.others[0]).advise("%s", cutAdvice(where))
		} else {
			out.do("the links between %s and each of %s are cut", k.who, strings.Join(k.others, ", ")).advise("%s", cutAdvice(where))
		}
	}
	for _, k := range oneWay {
		where := fmt.Sprintf("from %s to %s", k.who, s.peerAddrs(k.others...))
		if len(k.others) == 1 {
			out.do("the link from %s to %s is cut one way", k.who, k.others[0]).advise("%s", cutAdvice(where))
		} else {
			out.do("the links from %s to %s are cut one way", k.who, strings.Join(k.others, ", ")).advise("%s", cutAdvice(where))
		}
	}
}

func cutAdvice(where string) string {
	return "these nodes are running, and others reach them. Check the firewalls and routes " + where + ", and stop no node until that is mended"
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
