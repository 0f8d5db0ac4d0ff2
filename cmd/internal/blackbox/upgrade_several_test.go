package blackbox

import (
	"fmt"
	"strings"
)

// several: commands on keys of several slots work through every node, whichever releases have the keys.
func (u *upgrade) several() {
	u.t.Helper()
	for _, s := range u.nodes {
		for _, step := range [][2]string{
			{"MSETNX #a 1 #b 2", "1"}, {"RENAMENX #a #b", "0"}, {"EXPIRE #a 1000", "1"}, {"RENAME #a #c", "OK"}, {"PERSIST #c", "1"},
			{"SADD #d x y", "2"}, {"SMOVE #d #e x", "1"}, {"SUNIONSTORE #f #d #e", "2"}, {"COPY #f #g", "1"}, {"SINTER #g #e", "[x]"},
			{"PFADD #h x", "1"}, {"PFADD #i y", "1"}, {"PFMERGE #h #i", "OK"}, {"PFCOUNT #h", "2"}, {"DEL #a #b #c #d #e #f #g #h #i", "8"},
		} {
			var args []any
			for word := range strings.FieldsSeq(strings.ReplaceAll(step[0], "#", fmt.Sprint("several:", u.step, s.name))) {
				args = append(args, word)
			}
			if got := fmt.Sprint(s.do(args...)); got != step[1] {
				u.t.Errorf("%s: %s answers %s", s.name, step[0], got)
			}
		}
	}
}
